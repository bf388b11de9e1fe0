"""List the releases, and run their source code, which is extracted from the git history.

`releases.json` gives each release's commit, its rules version and the version string that its
nodes report. If the history lacks the commit and it cannot be fetched, tests that need the source
are skipped with a reason listed in `tests/skips.txt`. Tests that only read fixtures still run.
"""

import fcntl
import io
import json
import os
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path
from typing import Any, Final

import pytest

DIRECTORY: Final = Path(__file__).parent
ROOT: Final = DIRECTORY.parents[1]
_GIT_TIMEOUT_S: Final = 120
_SCRIPT_TIMEOUT_S: Final = 1_800


def listed() -> dict[str, dict[str, Any]]:
    """Return all releases by version, oldest first."""
    releases: dict[str, dict[str, Any]] = json.loads((DIRECTORY / "releases.json").read_bytes())
    return releases


def latest() -> str:
    """Return the last release, which is the only one that runs beside the current version."""
    return list(listed())[-1]


def since(first: str) -> list[str]:
    """Return a release and all later ones."""
    versions = list(listed())
    return versions[versions.index(first) :]


def release_of(source: Path) -> str | None:
    """Return the release that `unpacked` or `shared_source` put here, or None for today's code."""
    names = {
        name: version for version, one in listed().items() for name in (version, one["commit"])
    }
    return None if source == ROOT else names[source.name]


def with_rules_below(rules: int) -> list[str]:
    """Return the releases whose rules version is below this one."""
    return [version for version, release in listed().items() if release["rules"] < rules]


def unpacked(version: str, folder: Path) -> Path:
    """Extract a release's source below `folder`, once, and return the path for `PYTHONPATH`."""
    source = folder / version
    if not source.is_dir():
        result = _git("archive", "--format=tar", _available_commit(version))
        assert result.returncode == 0, result.stderr.decode(errors="replace")
        extract(result.stdout, source)
    return source


def shared_source(version: str) -> Path:
    """Return a release's source that no test may change, so that it is compiled only once."""
    folder = Path(sys.prefix) / "releases"
    folder.mkdir(exist_ok=True)
    source = folder / listed()[version]["commit"]
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not source.is_dir():
            with tempfile.TemporaryDirectory(dir=folder) as draft:
                unpacked(version, Path(draft)).rename(source)
    return source


def extract(archive: bytes, destination: Path) -> None:
    """Extract a tar archive that git or the recorder wrote."""
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        tar.extractall(destination)


def environ(source: Path) -> dict[str, str]:
    """Return the environment in which this interpreter imports `molecule` from `source`."""
    # Without PYTHONSAFEPATH the working directory, which holds the current source, comes first.
    return {**os.environ, "PYTHONPATH": str(source), "PYTHONSAFEPATH": "1"}


def run(source: Path, script: str, *arguments: str, stdin: str = "") -> str:
    """Run a file from `scripts/` against `source` and return its standard output."""
    result = subprocess.run(
        [sys.executable, str(DIRECTORY / "scripts" / script), *arguments],
        input=stdin,
        env=environ(source),
        capture_output=True,
        text=True,
        check=False,
        timeout=_SCRIPT_TIMEOUT_S,
    )
    assert result.returncode == 0, result.stderr
    return result.stdout


def _available_commit(version: str) -> str:
    commit: str = listed()[version]["commit"]
    # A shallow clone may be able to fetch the commit from its origin.
    for arguments in (("--unshallow",), ("origin", commit)):
        if not _has_commit(commit):
            _git("fetch", "--quiet", *arguments)
    if not _has_commit(commit):
        pytest.skip(
            f"the history here lacks release {version}, and it could not be fetched: clone with"
            f" full history, or run `git fetch origin {commit}`"
        )
    return commit


def _has_commit(commit: str) -> bool:
    return _git("cat-file", "-e", f"{commit}^{{commit}}").returncode == 0


def _git(*arguments: str) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(
        ["git", "-c", "safe.directory=*", "-C", str(ROOT), *arguments],
        capture_output=True,
        check=False,
        timeout=_GIT_TIMEOUT_S,
        env={**os.environ, "GIT_TERMINAL_PROMPT": "0"},
    )
