"""The default CI run keeps its core, prefers the changed folders, and records what happened."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from tests.changed_folders import ALSO_TESTED_IN, in_priority_order
from tests.tidy.source import ROOT, tracked
from tests.time_budget import CORE
from tools import ci_history

FAILOVER = "tests/cluster/test_failover.py"
KAFKA = "tests/connectors/kafka/test_kafka.py"
SQL = [f"tests/connectors/sql/test_{number}.py" for number in range(9)]
HELM = "tests/helm/test_chart.py"
FILES = [*SQL, KAFKA, HELM]


@pytest.mark.parametrize(
    ("changed", "first"),
    [
        ("molecule/connectors/kafka/registry/client.py", KAFKA),
        ("tests/connectors/kafka/conftest.py", KAFKA),
        ("helm/molecule/values.yaml", HELM),
        (SQL[4], SQL[4]),
    ],
)
def test_the_tests_of_a_changed_folder_come_first(changed, first):
    for seed in "abcde":
        ordered = in_priority_order(FILES, [changed, "README.md"], seed)
        assert (ordered[0], sorted(ordered)) == (first, sorted(FILES))


def test_changed_folders_take_turns_and_the_rest_rotates():
    changed = ["molecule/connectors/sql/query.py", "molecule/connectors/kafka/trigger.py"]
    assert all(KAFKA in in_priority_order(FILES, changed, seed)[:2] for seed in "abcde")
    assert {in_priority_order(FILES, [], str(seed))[0] for seed in range(99)} == set(FILES)


def test_the_listed_paths_exist():
    listed = {*CORE.entries, *ALSO_TESTED_IN}.union(*ALSO_TESTED_IN.values())
    prefixes = {entry.partition("::")[0] for entry in listed}
    assert {one for one in prefixes if not any(path.startswith(one) for path in tracked())} == set()


def test_each_connected_system_has_a_test_folder_of_its_name():
    systems = {path.parent.name for path in ROOT.glob("molecule/*connectors/*/connector.py")}
    assert {"kafka", "amqp1"} <= systems
    assert systems <= {path.parent.name for path in ROOT.glob("tests/connectors/*/test_*.py")}


def commit(checkout, date):
    dates = {**os.environ, "GIT_COMMITTER_DATE": date}
    identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
    for arguments in (["init"], ["add", "."], [*identity, "commit", "--no-gpg-sign", "-m", "test"]):
        subprocess.run(["git", *arguments], cwd=checkout, env=dates, check=True)


@pytest.fixture
def checkout(tmp_path):
    """A repository in which two recent commits changed Kafka."""
    root = tmp_path / "checkout"
    shutil.copytree(ROOT / ".ci", root / ".ci")
    (root / "pytest.ini").write_text("[pytest]\n")
    for file in (FAILOVER, *FILES):
        (root / file).parent.mkdir(parents=True, exist_ok=True)
        (root / file).write_text("def test_it(): pass\n")
    commit(root, "2026-01-01T10:00:00Z")
    (root / "molecule/connectors/kafka").mkdir(parents=True)
    for hour in ("10", "11"):
        (root / f"molecule/connectors/kafka/{hour}.py").touch()
        commit(root, f"2026-01-03T{hour}:00:00Z")
    return root


def run_pytest(checkout, budget, **variables):
    ours = ("selection", "time_budget", "scheduling", "run_record", "skips")
    plugins = [f"-p{name}" for name in ("xdist", *(f"tests.{name}" for name in ours))]
    options = f"-pno:cacheprovider -rp -n1 --dist loadgroup --all --budget {budget}".split()
    variables |= {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PATH": os.environ["PATH"]}
    result = subprocess.run(
        [sys.executable, "-m", "pytest", *plugins, *options, "--refuse-unlisted-skips"],
        cwd=checkout,
        env={"PYTHONPATH": str(ROOT), **variables},
        capture_output=True,
        text=True,
        check=False,
    )
    return result, re.findall(r"^PASSED (\S+)::", result.stdout, re.MULTILINE)


def test_the_changes_are_those_since_the_base(checkout):
    def changed(base=""):
        variables = {**os.environ, "MOLECULE_CI_BASE": base}
        output = subprocess.check_output([checkout / ".ci/changed-files"], env=variables, text=True)
        return [line.rpartition("/")[2] for line in output.splitlines()]

    assert changed() == ["10.py", "11.py"]
    assert changed("HEAD~1") == ["11.py"]
    (checkout / "new.py").touch()
    assert changed() == ["new.py"]
    with pytest.raises(subprocess.CalledProcessError):
        changed("no-such-branch")


def test_with_enough_time_everything_runs_in_order_of_priority(checkout):
    result, passed = run_pytest(checkout, 3600)
    assert (result.returncode, passed[:2], len(passed)) == (0, [FAILOVER, KAFKA], 12)


def test_without_time_the_core_still_runs_and_the_rest_is_listed(checkout):
    result, passed = run_pytest(checkout, 0)
    assert (result.returncode, passed) == (0, [FAILOVER])
    assert "tests/connectors/kafka/: test_kafka.py" in result.stdout
    assert "left out 11 of 12 slow tests" in result.stdout


def test_the_history_names_a_test_that_failed_in_one_run(checkout, tmp_path):
    (checkout / FAILOVER).write_text("import os\ndef test_it(): assert os.environ['RUN'] == 'a'\n")
    for run in "ab":
        (tmp_path / run).mkdir()
        (tmp_path / run / "results").touch()
        record = tmp_path / run / "slow.jsonl"
        run_pytest(checkout, 0, RUN=run, MOLECULE_TEST_RECORD=str(record))
    assert "assert 'b' == 'a'" in record.read_text()
    record.write_text(record.read_text() + '{"test": "killed')
    expected = f"{FAILOVER}::test_it (failed: 1, passed: 1)\n    b/slow.jsonl"
    assert expected in "\n".join(ci_history.summary(tmp_path))
