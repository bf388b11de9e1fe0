"""The scenario behind a release's recorded primary and standby.

Both hold the work of `data_directory.populate`, in protected mode. The standby is stopped first,
so it lacks the primary's last execution.
"""

import contextlib
import time
from pathlib import Path
from typing import Any, Final

from tests.upgrade import data_directory
from tests.upgrade.single_node import Api, recorded_ports, running_node, wait_for

STORED: Final = ("n1/data", "s1/data")
MISSED: Final = {"name": "missed", "text": data_directory.LARGE_TEXT.upper()}

# The log holds the members' addresses, so every run needs the same ports. No other test gets them.
_LOCK_PORT: Final = 19_470
_PORTS: Final = {"n1": 19_471, "s1": 19_472}


def populate(source: Path, folder: Path) -> dict[str, Any]:
    """Leave the `STORED` directories in `folder`. Return what a later run needs to know."""
    with (
        recorded_ports(_LOCK_PORT, _PORTS.values()),
        data_directory.running_target() as target,
        _running(source, folder, "n1") as primary,
    ):
        with _running(source, folder, "s1"):
            _caught_up(primary)
            executions = data_directory.populate(primary, target)
            primary.call("POST", "standby/protection", {"mode": "on"})
            _caught_up(primary)
        missed = primary.call("POST", "executions", {"process": "echo", "input": MISSED})
    return {"executions": executions, "missed": missed["execution"]}


def continue_work(source: Path, folder: Path, facts: dict[str, Any]) -> dict[str, Any]:
    """Let the standby catch up, kill the primary, and finish all work on the promoted standby."""
    with (
        recorded_ports(_LOCK_PORT, _PORTS.values()),
        data_directory.running_target() as target,
        contextlib.ExitStack() as survivors,
    ):
        offset_ms = facts["restart_at_ms"] - time.time_ns() // 1_000_000
        with _running(source, folder, "n1", offset_ms) as primary:
            standby = survivors.enter_context(_running(source, folder, "s1", offset_ms))
            _caught_up(primary)
            primary.finalize()
            status = _caught_up(primary)

        def promote() -> Any:
            response = standby.send("POST", "standby/promote", {"reason": "test"})
            assert response.is_success or response.status_code == 409, response.text
            return response.is_success and response.json()

        report = wait_for(promote, "the standby to notice that the primary is gone")
        continued = data_directory.continue_work(standby, target, facts["executions"])
        standby.wait_for_state(facts["missed"], "COMPLETED")
        return {
            **continued,
            "before": {name: status[name] for name in ("standby", "voters", "protection")},
            "promotion": {
                name: report[name] for name in ("voters", "protected", "missing_documents")
            },
            "missed": standby.get(f"executions/{facts['missed']}/result")["documents"][0]["value"],
        }


def _caught_up(primary: Api) -> Any:
    """Return the status once the standby has everything that was committed before this call."""
    started = time.monotonic()

    def status() -> Any:
        elapsed_ms = (time.monotonic() - started) * 1_000
        current = primary.get("standby?fresh=true")
        lags = [
            each["document_lag_ms"] for each in current["replicas"] if each["state"] == "following"
        ]
        return current if lags and lags[0] < elapsed_ms else None

    return wait_for(status, "the standby to catch up")


def _running(
    source: Path, folder: Path, node: str, offset_ms: int = 0
) -> contextlib.AbstractContextManager[Api]:
    is_primary = node == "n1"
    role: dict[str, object] = (
        {"auto_admit": ["s1"]} if is_primary else {"join": True, "location": "dc2"}
    )
    peers = [{"id": "n1", "rpc": f"127.0.0.1:{_PORTS['n1']}"}]
    return running_node(
        source,
        folder / node,
        settings={"id": node, "rpc": f"127.0.0.1:{_PORTS[node]}", "peers": peers, **role},
        variables={"MOLECULE_CLOCK_OFF_BY_MS": str(offset_ms)},
        ca_of=None if is_primary else folder / "n1",
        kill=True,
    )
