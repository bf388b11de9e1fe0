"""Temporary, cluster-wide log level overrides for a process."""

import pytest

from molecule.cluster.handlers.administration import log_level_commands
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.views import override_views
from molecule.model.naming.ids import ProcessName
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason
from tests.unit.cluster.state.test_operator_controls import ANNA, restored
from tests.unit.node.agent.test_core import a_reply, an_agent, beat
from tests.unit.node.leader.test_core import a_leader, hear

MINUTE_MS = 60_000


def set_level(
    replica: Replica, level: str = "debug", for_ms: int = MINUTE_MS, process: str = "orders"
) -> Outcome:
    result = wire.SetLogLevel(
        environment=ENVIRONMENT, process=process, level=level, for_ms=for_ms, actor=ANNA
    )
    return replica.say(set_log_level=result)


def in_force(replica: Replica, *, after_ms: int = 0) -> list[tuple[str, str]]:
    time_ms = replica.state.time_ms + after_ms
    found = log_level_commands.active_levels(replica.state, time_ms=time_ms)
    return [(one.process, one.level) for one in found]


def test_a_level_counts_for_its_time_and_ends_by_itself() -> None:
    replica = Replica()
    assert set_level(replica) == Applied()
    assert in_force(replica) == [(f"{ENVIRONMENT}/orders", "debug")]
    assert in_force(replica, after_ms=MINUTE_MS) == []
    shown = override_views.log_level_view(replica.state, ENVIRONMENT, ProcessName("orders"))
    assert shown == {
        "log_level": "debug",
        "log_level_until_ms": replica.state.time_ms + MINUTE_MS,
    }
    assert restored(replica).controls.log_levels == replica.state.controls.log_levels


def test_an_expired_or_reset_log_level_is_removed() -> None:
    replica = Replica()
    replica.deploy("files")
    set_level(replica)
    replica.at_ms += MINUTE_MS
    set_level(replica, process="files")
    assert list(replica.state.controls.log_levels) == [(ENVIRONMENT, "files")]
    set_level(replica, level="", for_ms=0, process="files")
    assert replica.state.controls.log_levels == {}
    assert restored(replica).controls.log_levels == {}


@pytest.mark.parametrize(
    ("level", "for_ms", "process", "why"),
    [
        ("loud", MINUTE_MS, "orders", "invalid"),
        ("debug", 0, "orders", "invalid"),
        ("debug", log_level_commands.FOR_MS_MAX + 1, "orders", "invalid"),
        ("debug", MINUTE_MS, "nobody", "unknown_process"),
    ],
)
def test_an_invalid_log_level_command_is_refused(
    level: str, for_ms: int, process: str, why: str
) -> None:
    assert reason(set_level(Replica(), level, for_ms, process)) == why


def test_workers_of_every_node_hear_of_it_with_their_lease() -> None:
    replica = Replica()
    set_level(replica)
    (answer,) = hear(a_leader(), replica).messages
    result = answer.heartbeat.log_levels
    assert [(one.process, one.level) for one in result] == [(f"{ENVIRONMENT}/orders", "debug")]
    agent = an_agent()
    agent.worker_ready("w1", now_us=0)
    reply = a_reply(beat(agent, 1_000_000))
    reply.heartbeat.log_levels.extend(result)
    ((_, order),) = agent.handle_leader_message(reply, now_us=1_100_000).to_workers
    assert list(order.lease.log_levels) == list(result)
