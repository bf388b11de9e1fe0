"""Life after the loss of all disks, and of a majority of them, while the targets go on.

What must stay true: no `once` effect happens twice, whoever forgot it.
"""

import asyncio
import shutil
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from molecule.cli.main import main
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.members import ResizableCluster
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

PROCESSES = ("once", "blind")
_BACKUP = "/api/v1/cluster/backup"
_HOUR_MS = 3_600_000


async def steer(cluster: Cluster, verb: str, *, at: str = "") -> None:
    """Pause or resume both processes."""
    for process in PROCESSES:
        await retry_until_success(
            partial(cluster.post, f"/api/v1/processes/{process}/{verb}", {}, at=at)
        )


async def pending(cluster: Cluster) -> dict[str, tuple[str, str]]:
    """One accepted execution of each process, which cannot start yet: id and name."""
    await steer(cluster, "pause")
    names = {process: cluster.name(process) for process in PROCESSES}
    return {
        process: (await cluster.accepted(process, name), name) for process, name in names.items()
    }


async def run(cluster: Cluster, accepted: dict[str, tuple[str, str]]) -> None:
    """Let them run to their ends: what a copy from before does not know."""
    await steer(cluster, "resume")
    await cluster.all_completed([execution for execution, _ in accepted.values()])


async def backed_up(cluster: Cluster, before: str) -> str:
    """Wait for the backup after this one, which was proved; its name."""

    async def look() -> str | None:
        last = (await cluster.get(_BACKUP)).json()
        is_new = last["name"] not in ("", before) and last["verified_at_ms"]
        return str(last["name"]) if is_new else None

    return await poll_until(look, what="a backup", within_s=120)


async def kill_all(cluster: Cluster) -> None:
    """At once, so that nobody moves anything."""
    await cluster.kill(*NODES)


async def offline(*words: str | Path) -> None:
    """A command of `molecule cluster` that needs no cluster."""
    assert await asyncio.to_thread(main, ["cluster", *map(str, words)]) == 0


async def held(cluster: Cluster) -> dict[str, dict[str, Any]]:
    """What is held, by process."""
    answer = await retry_until_success(lambda: cluster.get("/api/v1/cluster/held", at="n1"))
    return {one["process"]: one for one in answer.json()["items"]}


async def let_go(cluster: Cluster, accepted: dict[str, tuple[str, str]]) -> None:
    """All of it is listed; after `verify` and a person's answer nothing was sent again."""
    await steer(cluster, "resume", at="n1")  # they were paused when the copy was made
    listed = await held(cluster)
    account = await cluster.read("attention", at="n1")
    (hold,) = (item for item in account["items"] if item["kind"] == "held")
    assert hold["title"] == f"{len(listed)} processes are on hold after a restore"
    assert (account["verdict"], hold["command"]) == ("urgent", "molecule cluster held")
    for process, (execution, name) in accepted.items():
        assert [one["execution"] for one in listed[process]["executions"]] == [execution]
        assert (await cluster.show(execution, at="n1"))["state"] == "HELD"
        body = {"assume": "verify", "reason": "the target has kept its books"}
        path = f"/api/v1/cluster/release/{process}"
        answer = await retry_until_success(partial(cluster.post, path, body, at="n1"))
        assert answer.json()["released"] == 1
        assert cluster.recorder.count(name) == 1
    known, asked = accepted["once"][0], accepted["blind"][0]
    await cluster.all_completed([known], within_s=120)
    assert (await cluster.ended(asked, within_s=120))["state"] == "IN_DOUBT"
    answer = await retry_until_success(
        lambda: cluster.post(f"/api/v1/executions/{asked}/resolve", {"all": "done"}, at="n1")
    )
    await cluster.all_completed([asked])
    for _, name in accepted.values():
        assert cluster.recorder.count(name) == 1


async def assert_audit_log_is_intact(cluster: Cluster, node: str) -> None:
    """Check that the chain includes the pauses from before the loss."""
    assert "problem" not in await cluster.read("audit/verify", at=node)
    assert (await cluster.read("audit", at=node, action="pause"))["items"]


async def is_refused(cluster: Cluster, node: str) -> None:
    """A node of the generation before comes back, and is told why it may not."""
    cluster.local.start(cluster.place(node))

    async def look() -> bool | None:
        return f"restored without {node}" in cluster.log(node)[-5000:] or None

    await poll_until(look, what=f"{node} to be refused", within_s=120)
    await cluster.kill(node)


async def archived(cluster: Cluster, execution: str) -> None:
    """Wait until the log that accepted it lies beside the backups."""
    accepted_at_ms = (await cluster.show(execution))["accepted_at_ms"]

    async def look() -> bool | None:
        last = (await cluster.get(_BACKUP)).json()
        return last["log_archived_until_ms"] >= accepted_at_ms or None

    await poll_until(look, what="the log to be archived", within_s=120)


async def test_an_hour_old_backup_is_restored_while_the_targets_go_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    backups = tmp_path / "backups"
    monkeypatch.setenv("MOLECULE_BACKUP__TO", str(backups))
    monkeypatch.setenv("MOLECULE_BACKUP__LOG_EVERY_MS", "1000")
    async with Cluster(tmp_path) as cluster:
        scheduled = await backed_up(cluster, "")
        known = await pending(cluster)
        follower = await cluster.follower()
        await retry_until_success(lambda: cluster.post(_BACKUP, {}, at=follower))
        file = backups / await backed_up(cluster, scheduled)
        await run(cluster, known)
        await kill_all(cluster)
        monkeypatch.setenv("MOLECULE_CLOCK_OFF_BY_MS", str(_HOUR_MS))
        await cluster.start_all()
        accepted = await pending(cluster)
        for execution, _ in accepted.values():
            await archived(cluster, execution)
        # Nothing reaches the backups any more; what is done now is forgotten.
        backups.rename(tmp_path / "left")
        backups.touch()
        file = tmp_path / "left" / file.name
        await run(cluster, accepted)

        await kill_all(cluster)
        place = cluster.place("n1")
        shutil.rmtree(place.data)
        await offline("verify-backup", file, "--config", place.config)
        await offline("restore", file, "--config", place.config, "--latest")
        cluster.local.start(place)
        await cluster.local.wait_until_ready(place)
        last_ms = (await cluster.show(accepted["once"][0], at="n1"))["accepted_at_ms"]
        for execution, name in known.values():
            shown = await cluster.show(execution, at="n1")
            assert shown["state"] == "COMPLETED"
            assert shown["accepted_at_ms"] < last_ms - _HOUR_MS // 2
            assert cluster.recorder.count(name) == 1
        await let_go(cluster, accepted)
        await assert_audit_log_is_intact(cluster, "n1")
        await is_refused(cluster, "n2")


async def test_a_cluster_recovers_from_one_surviving_disk_of_three(tmp_path: Path) -> None:
    async with ResizableCluster(tmp_path) as cluster:
        await recover_from_one(cluster)


async def recover_from_one(cluster: ResizableCluster) -> None:
    """The story; n1 knows less than the two that are lost."""
    accepted = await pending(cluster)
    copy = cluster.local.files.folder / "copy"
    await kill_all(cluster)
    place = cluster.place("n1")
    # What n1 knows is of a moment ago: the others went on without it.
    shutil.copytree(place.data, copy)
    await cluster.start_all()
    await run(cluster, accepted)
    await kill_all(cluster)
    for node in ("n1", "n2"):
        shutil.rmtree(cluster.place(node).data)
    copy.rename(place.data)

    await offline("inspect", "--data", place.data)
    words = ("--survivor", "n1", "--lost", "n2", "n3", "--i-know-writes-may-be-lost")
    await offline("recover", "--config", place.config, *words, "--allow-missing-ledger")
    cluster.local.start(place)
    await cluster.local.wait_until_ready(place)
    await let_go(cluster, accepted)
    await is_refused(cluster, "n3")
    # Others come back as newcomers, with all that n1 has.
    await cluster.join("n4", at="n1")
    await assert_audit_log_is_intact(cluster, "n4")
    name = cluster.name("both")
    await cluster.all_completed([await cluster.accepted("once", name, at="n4")])
    assert cluster.recorder.count(name) == 1
