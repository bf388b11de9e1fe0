"""The scenario behind a release's killed node and its backup.

Both hold the work of `data_directory.populate`. The responses are recorded before the kill, so
they show what the node had acknowledged. If the release archives its log, the backup is older than
that work, and a restore must replay the archive.
"""

import shutil
from pathlib import Path
from typing import Any, Final

from tests.upgrade import data_directory, releases
from tests.upgrade.single_node import Api, restore_command, running_node, wait_for

STORED: Final = ("data", "backups")
WITH_BACKUPS: Final = releases.since("0.2.0")
_WITH_LOG_ARCHIVE: Final = releases.since("0.3.0")


def populate(source: Path, folder: Path) -> dict[str, Any]:
    """Leave the `STORED` directories in `folder`. Return what a later run needs to know."""
    release = releases.release_of(source)
    (folder / "backups").mkdir(parents=True)
    archive = {"log_every_ms": 1000} if release in _WITH_LOG_ARCHIVE else {}
    settings = {"backup": {"to": "backups", **archive}} if release in WITH_BACKUPS else {}
    with (
        data_directory.running_target() as target,
        running_node(source, folder, settings=settings, kill=True) as api,
    ):
        if archive:
            api.call("POST", "cluster/backup", {})
        executions = data_directory.populate(api, target)
        if archive:
            wait_for_log_archive(api, folder / "backups")
        elif settings:
            api.call("POST", "cluster/backup", {})
        responses = data_directory.read_back(api, executions)
    return {"executions": executions, "responses": responses}


def wait_for_log_archive(api: Api, backups: Path) -> None:
    """Wait until the archive has all that was committed before this call."""
    # The first new file may have been cut just before this call, but not the next one.
    for _ in range(2):
        before = set(backups.glob("*.log"))
        api.call("PUT", "tables/test/marks/last", {"value": len(before)})
        wait_for(lambda old=before: set(backups.glob("*.log")) - old, "the log")


def continue_work(source: Path, folder: Path, facts: dict[str, Any]) -> dict[str, Any]:
    """Start the killed node, and finish its work."""
    with running_node(source, folder, now_ms=facts["restart_at_ms"]) as api:
        return _finish(api, facts, is_restored=False)


def continue_from_backup(source: Path, folder: Path, facts: dict[str, Any]) -> dict[str, Any]:
    """Restore the backup into a new node, and finish its work."""
    restored = folder / "restored"
    shutil.copytree(folder / "backups", restored / "backups")
    command = restore_command(restored, source=source)
    with running_node(source, restored, now_ms=facts["restart_at_ms"], prepare=command) as api:
        return _finish(api, facts, is_restored=True)


def _finish(api: Api, facts: dict[str, Any], *, is_restored: bool) -> dict[str, Any]:
    executions = facts["executions"]
    responses = data_directory.read_back(api, executions)
    if is_restored:
        assert api.get("upgrade")["final"], "a restored cluster has no node of another release"
    else:
        api.finalize()
    with data_directory.running_target() as target:
        continued = data_directory.continue_work(api, target, executions, is_restored=is_restored)
    return {"responses": responses, "work": continued}
