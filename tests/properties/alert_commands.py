"""Generate alert commands in any order, from current and former leaders."""

from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.wire.v1 import commands_pb2 as wire


def record(state: ClusterState, a: int, b: int, c: int, d: int) -> dict[str, Any]:
    """Record alerts as a leader that may be stale."""
    began = wire.RecordAlerts.Began(id=f"a{a % 4}", name="NoLeader", labels={"x": f"{b % 2}"})
    known = state.alerts.fired.get(f"a{c % 4}")
    result = wire.RecordAlerts.Told(
        id=f"a{c % 4}", since_ms=known.since_ms if known else 0, state=("firing", "resolved")[d % 2]
    )
    actual = wire.RecordAlerts(
        epoch=state.epoch - (d % 8 == 7), began=[began], over=[f"a{b % 4}"], told=[result]
    )
    return {"record_alerts": actual}


def handle(state: ClusterState, a: int, b: int, c: int, _d: int) -> dict[str, Any]:
    """Act on an alert as an operator."""
    match a % 4:
        case 0:
            return {"acknowledge_alert": wire.AcknowledgeAlert(id=f"a{b % 4}")}
        case 1:
            result = wire.SilenceAlerts(id=f"s{b % 3}", name="*", for_ms=1_000 * c)
            return {"silence_alerts": result}
        case 2:
            return {"end_silence": wire.EndSilence(id=f"s{b % 3}")}
        case _:
            return {"test_alert": wire.TestAlert(id=f"t{state.index % 5}")}


WRITERS = (record, handle)
WEIGHTS = (1, 1)
