"""How far single processes may be purged: their own time, but never what is still needed."""

from molecule.model.naming.ids import ProcessName
from molecule.scheduler import retention_cutoffs
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica
from tests.unit.cluster.handlers.executions.test_start_execution_commands import ended, waiting

HOUR_MS = 3_600_000
LATER_MS = NOW_MS + 100 * HOUR_MS


def before_ms(replica: Replica, process: str = "brief", *, floor_ms: int = HOUR_MS) -> int:
    found = retention_cutoffs.process_cutoffs(replica.state, now_ms=LATER_MS, floor_ms=floor_ms)
    return found[ENVIRONMENT, ProcessName(process)]


def test_only_processes_that_say_so_have_a_horizon_of_their_own() -> None:
    replica = Replica()
    assert retention_cutoffs.process_cutoffs(replica.state, now_ms=LATER_MS, floor_ms=0) == {}
    replica.deploy("brief", retain_ms=5 * HOUR_MS)
    assert before_ms(replica) == LATER_MS - 5 * HOUR_MS


def test_process_retention_respects_the_dedup_window_and_the_floor() -> None:
    replica = Replica()
    replica.deploy("brief", retain_ms=1, dedup_window_ms=3 * HOUR_MS)
    assert before_ms(replica) == LATER_MS - 3 * HOUR_MS
    assert before_ms(replica, floor_ms=4 * HOUR_MS) == LATER_MS - 4 * HOUR_MS


def test_the_result_of_a_child_is_kept_while_its_caller_is_open() -> None:
    replica = waiting()
    replica.deploy("brief", retain_ms=5 * HOUR_MS, dedup_window_ms=2 * HOUR_MS)
    assert before_ms(replica) == LATER_MS - 5 * HOUR_MS
    ended(replica, "e2", result=wire.Payload(inline=b"[]"))
    assert before_ms(replica) == NOW_MS - 2 * HOUR_MS
    ended(replica, "e1")
    assert before_ms(replica) == LATER_MS - 5 * HOUR_MS
