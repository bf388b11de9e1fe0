"""Clock skew raises an alarm, keeps the node from leading and does not move cluster time."""

import asyncio
import json
import time
from types import SimpleNamespace
from typing import Any, Final

import pytest

from molecule.cli.client.polling import poll_until
from molecule.cli.main import main
from molecule.client import generated_keys
from tests.cluster.cluster import MOVED_WITHIN_S, NODES, Cluster
from tests.cluster.polling import retry_until_success
from tests.cluster.readiness import out_of_service

pytestmark = pytest.mark.asyncio(loop_scope="session")

HOUR_MS: Final = 3_600_000
OFF_BY: Final = "MOLECULE_CLOCK_OFF_BY_MS"


async def metrics(cluster: Cluster, node: str) -> dict[str, float]:
    """What a node measures, by name and labels as they are written."""
    answer = await cluster.get("/metrics", at=node)
    assert answer.is_success, answer.text
    lines = [line for line in answer.text.splitlines() if line and not line.startswith("#")]
    return {name: float(value) for name, _, value in (each.rpartition(" ") for each in lines)}


async def alarmed(cluster: Cluster, alarm: str) -> None:
    """Wait until whoever leads has raised this alarm."""
    name = f'molecule_alarms_total{{name="{alarm}"}}'

    async def look() -> bool | None:
        return True if (await metrics(cluster, await cluster.leader())).get(name, 0) >= 1 else None

    await poll_until(look, what=f"alarm {alarm} at the leader", within_s=MOVED_WITHIN_S)


def offset_of(node: str) -> str:
    return f'molecule_raft_clock_offset_seconds{{peer="{node}"}}'


async def accepted_at_ms(cluster: Cluster, name: str) -> int:
    """The time of the cluster, as one accepted execution has it."""
    shown: dict[str, Any] = await cluster.show(await cluster.accepted("nothing", name))
    return int(shown["accepted_at_ms"])


async def test_a_node_whose_clock_is_an_hour_ahead_alarms_and_does_not_lead(
    cluster: Cluster,
) -> None:
    leader = await cluster.leader()
    off = next(node for node in NODES if node != leader)
    name = cluster.name("clocks")
    before_ms = await accepted_at_ms(cluster, f"{name}.before")
    await cluster.stop(off)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(OFF_BY, str(HOUR_MS))
        cluster.local.start(cluster.place(off))
    await alarmed(cluster, "clock_offset")
    assert "its clock is 3,600 s ahead" in await out_of_service(cluster, off)

    async def is_told() -> bool | None:
        # Told while the node was heard a moment ago; the alarm may be of another test's clock.
        offset_s = (await metrics(cluster, await cluster.leader())).get(offset_of(off), 0.0)
        return offset_s > HOUR_MS / 1000 - 60 or None

    await poll_until(is_told, what=f"how far {off} is off", within_s=MOVED_WITHIN_S)
    await cluster.leader(other_than=off)
    written = len(cluster.log(off))

    async def has_declined() -> bool | None:
        if '"leadership_declined"' in cluster.log(off)[written:]:
            return True
        # One that is silent for a moment does not take over, and is not asked a second time.
        await retry_until_success(lambda: cluster.post("/api/v1/cluster/transfer", {"to": off}))
        return None

    what = f"{off} to lead and to decline"
    await poll_until(has_declined, what=what, within_s=MOVED_WITHIN_S, pause_s=5.0)
    right = await cluster.leader(other_than=off)
    # The hour of the one that led for a moment is nobody's time.
    after_ms = await accepted_at_ms(cluster, f"{name}.after")
    assert before_ms <= after_ms < before_ms + HOUR_MS // 2
    assert (await metrics(cluster, right)).get("molecule_conservation_gap", 0) == 0

    await cluster.stop(off)
    await cluster.start(off)
    await cluster.conserved()


@pytest.mark.parametrize("off_ms", [24 * HOUR_MS, -720 * HOUR_MS], ids=["ahead", "behind"])
@pytest.mark.parametrize("options", [[], ["--each"]], ids=["one", "batch"])
async def test_a_client_with_a_wrong_clock_still_submits(
    cluster, monkeypatch, tmp_path, off_ms, options
):
    wrong_clock = SimpleNamespace(time_ns=lambda: time.time_ns() + off_ms * 1_000_000)
    monkeypatch.setattr(generated_keys, "time", wrong_clock)
    monkeypatch.setattr(generated_keys.KEYS, "_offset_ms", 0)
    name, file = cluster.name("client"), tmp_path / "input.json"
    file.write_text(json.dumps({"name": name}))
    context = cluster.local.files.folder / "context.json"
    command = ["execution", "submit", "once", "--file", str(file), "--context", str(context)]
    assert await asyncio.to_thread(main, [*command, *options]) == 0
    await cluster.quiet("once")
    assert cluster.recorder.count(name) == 1
