"""A watched folder: every record becomes one execution, whatever happens to its watcher."""

from pathlib import Path
from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import NODES, Cluster

pytestmark = pytest.mark.asyncio(loop_scope="session")


def arrives(cluster: Cluster, file: str, lines: list[str]) -> None:
    """Put a file into the inbox, whole."""
    part = cluster.inbox / f".{file}.part"
    part.write_text("\n".join(lines) + "\n")
    part.rename(cluster.inbox / file)


async def put_away(cluster: Cluster, path: Path) -> None:
    async def look() -> bool | None:
        return True if (cluster.inbox / path).exists() else None

    await poll_until(look, what=f"{path} in the inbox", within_s=120)


async def watcher(cluster: Cluster) -> str:
    """The node that runs the trigger."""

    async def look() -> str | None:
        listed = await cluster.get("/api/v1/processes", environment="test")
        found: list[dict[str, Any]] = listed.json()["items"]
        return next(each["trigger_node"] for each in found if each["process"] == "files") or None

    return await poll_until(look, what="a node that watches", within_s=120)


async def test_every_record_becomes_one_execution(cluster: Cluster) -> None:
    name = cluster.name("file")
    names = [f"{name}.{number}" for number in range(50)]
    arrives(cluster, f"{name}.csv", ["name", *names])
    await put_away(cluster, Path("done") / f"{name}.csv")
    assert cluster.recorder.counts(name) == dict.fromkeys(names, 1)


async def test_the_watching_node_dies_in_the_middle_of_a_file(cluster: Cluster) -> None:
    name = cluster.name("middle")
    names = [f"{name}.{number}" for number in range(300)]
    node = await watcher(cluster)
    with cluster.recorder.hold(name) as hold:
        arrives(cluster, f"{name}.csv", ["name", *names])
        await hold.reached(20)
        await cluster.kill(node)
    await put_away(cluster, Path("done") / f"{name}.csv")
    assert cluster.recorder.counts(name) == dict.fromkeys(names, 1)
    await cluster.conserved()


async def shown_everywhere(cluster: Cluster, state: str) -> dict[str, Any]:
    """The deployment of the watcher, once every node shows its trigger in this state."""

    async def look() -> dict[str, Any] | None:
        found = []
        for node in NODES:
            listed = await cluster.get("/api/v1/processes/files", at=node)
            (deployed,) = listed.json()["deployments"]
            found.append(deployed)
        # On a node that has it since a moment ago it runs, and has not come through a round yet.
        has_begun = all(each["trigger_last_success_at_ms"] for each in found)
        is_shown = {each["trigger_state"] for each in found} == {state}
        return found[-1] if is_shown and has_begun else None

    return await poll_until(look, what=f"a {state} trigger at every node", within_s=120)


async def test_a_trigger_that_fails_says_so_at_every_node(cluster: Cluster) -> None:
    await shown_everywhere(cluster, "running")
    index = (await cluster.status(fresh="true"))["index"]
    away = cluster.inbox.with_name("inbox-away")
    cluster.inbox.rename(away)
    cluster.inbox.write_text("no folder any more")
    try:
        failing = await shown_everywhere(cluster, "failing")
        if (await cluster.status(fresh="true"))["index"] != index:
            await fails_without_an_entry(cluster)
    finally:
        cluster.inbox.unlink()
        away.rename(cluster.inbox)
    assert failing["trigger_failures"] > 0
    assert cluster.inbox.name in failing["trigger_last_error"]
    assert failing["trigger_last_error_at_ms"] >= failing["trigger_last_success_at_ms"] > 0
    mended = await shown_everywhere(cluster, "running")
    assert (mended["trigger_failures"], mended["trigger_node"]) == (0, failing["trigger_node"])
    assert mended["trigger_last_success_at_ms"] > mended["trigger_last_error_at_ms"]


async def fails_without_an_entry(cluster: Cluster) -> None:
    """Wait for two further failures, one told behind the other, while the log does not grow.

    Others write entries as well, so that it may take a while.
    """
    index = failures = -1

    async def look() -> bool | None:
        nonlocal index, failures
        (deployed,) = (await cluster.read("processes/files"))["deployments"]
        now = (await cluster.status(fresh="true"))["index"]
        if now != index:
            index, failures = now, deployed["trigger_failures"]
        return deployed["trigger_failures"] >= failures + 2 or None

    await poll_until(
        look, what="failures that are no entries of the log", within_s=120, pause_s=0.5
    )


async def test_bad_rows_are_kept_apart_and_the_rest_goes_on(cluster: Cluster) -> None:
    name = cluster.name("rows")
    good = [f"{name}.{number}" for number in range(5)]
    lines = ["name", good[0], good[1], f"{name}.bad,too,many", *good[2:]]
    arrives(cluster, f"{name}.csv", lines)

    async def all_told() -> bool | None:
        return True if cluster.recorder.counts(name) == dict.fromkeys(good, 1) else None

    await poll_until(all_told, what="the good rows at the target", within_s=120)

    async def kept() -> list[dict[str, Any]] | None:
        # What is searched is written shortly after it was committed.
        listed = await cluster.get("/api/v1/deadletters", process="files")
        return [each for each in listed.json()["items"] if f"{name}.csv" in each["error"]] or None

    letters = await poll_until(kept, what="the bad row among the dead letters", within_s=120)
    assert len(letters) == 1, letters
    assert "4" in letters[0]["error"], "it names the line"


async def test_the_node_dies_in_the_middle_of_a_large_file(cluster: Cluster) -> None:
    """Its parts are at the voters: another node goes on, and tells nothing a second time."""
    name = cluster.name("large")
    names = [f"{name}.{number:03}" for number in range(100)]
    rows = ["name,text", *(f"{each},{'x' * 100_000}" for each in names)]
    (cluster.inbox / f"{name}.data").write_text("\n".join(rows))
    with cluster.recorder.hold(names[50], after_effect=True) as hold:
        execution = await cluster.accepted("large", f"{name}.data")
        await hold.reached()
        await cluster.kill((await cluster.show(execution))["node"])
    ended = await cluster.ended(execution, within_s=120)
    assert ended["state"] == "COMPLETED"
    assert cluster.recorder.counts(name) == dict.fromkeys(names, 1)
    await cluster.conserved()
