"""How a restored cluster reports its data-loss window."""

from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any, cast

import pytest

from molecule.access.policy import ADMIN
from molecule.config import Limits
from molecule.model.errors import Conflict
from molecule.node.actions.administration.backup_restore import BackupRestoreActions
from molecule.node.backup.runner import BackupRunner
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica

HOUR_MS = 3_600_000


class Said:
    """Commits at once."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica

    async def propose_with_retry(self, commands: Sequence[c.Command], *, within_s: float) -> Any:
        del within_s
        return SimpleNamespace(outcomes=self._replica.commit(*commands).outcomes)


def restored(schedule: str) -> tuple[Replica, BackupRestoreActions]:
    """Three hours are forgotten; `orders` has an execution and a schedule."""
    replica = Replica()
    replica.deploy("hourly", trigger_on=True, has_trigger=True)
    assigned = c.AssignTrigger(
        epoch=replica.state.epoch,
        environment=ENVIRONMENT,
        process="hourly",
        node="n1",
        incarnation=replica.state.nodes["n1"].incarnation,  # type: ignore[index]  # a NodeId
    )
    token = replica.say(assign_trigger=assigned).value  # type: ignore[union-attr]  # it is applied
    group = f"{ENVIRONMENT}/hourly/schedule"
    record = c.RecordGroup(
        environment=ENVIRONMENT,
        process="hourly",
        trigger_token=token,
        group=group,
        name=schedule,
        through=NOW_MS,
    )
    replica.say(record_group=record)
    token = replica.start("e1")
    replica.intend("e1", token, "e1/tell/0", target="POST https://crm.example.com")
    replica.say(
        begin_generation=c.BeginGeneration(generation=NOW_MS + 3 * HOUR_MS, cause="restore")
    )
    actions = BackupRestoreActions(
        backups=cast("BackupRunner", SimpleNamespace(is_running=False)),
        forwarder=cast("Forwarder", Said(replica)),
        state=lambda: replica.state,
        limits=Limits(),
    )
    return replica, actions


@pytest.mark.parametrize(
    ("schedule", "count"),
    [(f"every {HOUR_MS}ms", 3), ("cron 0 * * * * UTC", 3), ("no calendar", 0)],
)
def test_held_lists_active_executions_and_firings_missed_in_the_gap(
    schedule: str, count: int
) -> None:
    _, actions = restored(schedule)
    result = actions.held()
    assert result["gap_to_ms"] - result["gap_from_ms"] == 3 * HOUR_MS
    hourly, orders = result["items"]
    assert (hourly["process"], len(hourly["missed"]), hourly["trigger_on"]) == (
        "hourly",
        count,
        True,
    )
    (execution,) = orders["executions"]
    assert execution["in_doubt"] == [{"step": "tell", "target": "POST https://crm.example.com"}]


async def test_a_release_is_refused_while_effects_may_be_in_flight() -> None:
    replica, actions = restored("no calendar")
    with pytest.raises(Conflict, match="may still be in flight"):
        await actions.release(ADMIN, "orders", {"assume": "repeat"}, within_s=1)
    replica.at_ms += HOUR_MS
    result = await actions.release(ADMIN, "orders", {"assume": "repeat"}, within_s=1)
    assert result["released"] == 1
    assert actions.held()["items"][1]["count"] == 0
