"""`.ci/apt-install` denies service starts while it runs, then restores the machine's own policy."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.tidy.source import ROOT

OWN_POLICY = "#!/bin/sh\nexit 0\n"
ENDINGS = [("exit 0", 0), ("exit 100", 100), ("kill -TERM $PPID", 143)]


@pytest.fixture
def policy(tmp_path: Path) -> Path:
    (tmp_path / "sbin").mkdir()
    return tmp_path / "sbin" / "policy-rc.d"


def install(policy: Path, ending: str) -> subprocess.CompletedProcess[str]:
    """Run the script with a fake apt-get that prints the policy's answer and then runs `ending`."""
    programs = policy.parents[1] / "bin"
    programs.mkdir(exist_ok=True)
    scripts = {
        "sudo": 'exec "$@"',
        "apt-get": f'[ "$1" = install ] || exit 0\n"$POLICY_RC_D"\necho "policy: $?"\n{ending}',
    }
    for name, script in scripts.items():
        (programs / name).write_text(f"#!/bin/sh\n{script}\n")
        (programs / name).chmod(0o755)
    return subprocess.run(
        [ROOT / ".ci" / "apt-install", "some-server"],
        env={"PATH": f"{programs}:{os.environ['PATH']}", "POLICY_RC_D": str(policy)},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )


@pytest.mark.parametrize(("ending", "exit_code"), ENDINGS)
def test_an_existing_policy_is_restored(policy: Path, ending: str, exit_code: int) -> None:
    policy.write_text(OWN_POLICY)
    policy.chmod(0o750)
    result = install(policy, ending)
    assert (result.returncode, result.stdout) == (exit_code, "policy: 101\n"), result.stderr
    assert (policy.read_text(), policy.stat().st_mode & 0o777) == (OWN_POLICY, 0o750)
    assert list(policy.parent.iterdir()) == [policy]


@pytest.mark.parametrize(("ending", "exit_code"), ENDINGS)
def test_no_policy_is_left_behind(policy: Path, ending: str, exit_code: int) -> None:
    result = install(policy, ending)
    assert (result.returncode, result.stdout) == (exit_code, "policy: 101\n"), result.stderr
    assert list(policy.parent.iterdir()) == []


def test_a_symbolic_link_and_its_target_are_preserved(policy: Path, tmp_path: Path) -> None:
    target = tmp_path / "alternative"
    target.write_text(OWN_POLICY)
    policy.symlink_to(target)
    assert install(policy, "exit 0").returncode == 0
    assert (policy.readlink(), target.read_text()) == (target, OWN_POLICY)


def test_the_next_run_restores_the_policy_after_a_kill(policy: Path) -> None:
    policy.write_text(OWN_POLICY)
    assert install(policy, "kill -KILL $PPID").returncode == -9
    assert install(policy, "exit 0").returncode == 0
    assert policy.read_text() == OWN_POLICY
    assert list(policy.parent.iterdir()) == [policy]
