"""The scenario behind a release's three voters, which were killed amid writes.

They hold the work of `data_directory.populate`. A follower is killed first, so its log is shorter
than the others, and it lacks a large document. The other two die with a write in flight.
"""

import contextlib
import itertools
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

import httpx2

from tests.upgrade import data_directory
from tests.upgrade.single_node import Api, recorded_ports, running_node, wait_for

# The log holds the members' addresses, so every run needs the same ports. No other test gets them.
_LOCK_PORT: Final = 19_474
_PORTS: Final = {"n1": 19_475, "n2": 19_476, "n3": 19_477}

STORED: Final = tuple(f"{node}/data" for node in _PORTS)
MISSED: Final = {"name": "missed", "text": data_directory.LARGE_TEXT.upper()}


def populate(source: Path, folder: Path) -> dict[str, Any]:
    """Leave the `STORED` directories in `folder`. Return what a later run needs to know."""
    acknowledged: list[str] = []

    def write_until_killed(api: Api) -> None:
        with contextlib.suppress(httpx2.TransportError):
            for key in map(str, itertools.count()):
                api.call("PUT", f"tables/test/traffic/{key}", {"value": key})
                acknowledged.append(key)

    with (
        ThreadPoolExecutor(1) as pool,
        data_directory.running_target() as target,
        _running(source, folder) as nodes,
    ):
        executions = data_directory.populate(nodes["n1"], target)
        leader = nodes["n1"].get("cluster")["leader"]
        lagging, follower = (node for node in nodes if node != leader)
        nodes[lagging].kill()
        missed = nodes[leader].call("POST", "executions", {"process": "echo", "input": MISSED})
        writer = pool.submit(write_until_killed, nodes[leader])
        wait_for(lambda: len(acknowledged) >= 10 or writer.done(), "the writes")
        nodes[follower].kill()
        time.sleep(0.1)  # The leader appends the next write, which it cannot commit.
        nodes[leader].kill()
        writer.result()
    return {
        "executions": executions,
        "missed": missed["execution"],
        "lagging": lagging,
        "acknowledged": acknowledged,
    }


def continue_work(source: Path, folder: Path, facts: dict[str, Any]) -> dict[str, Any]:
    """Start all voters, and finish the work through the one that lagged."""
    offset_ms = facts["restart_at_ms"] - time.time_ns() // 1_000_000
    with data_directory.running_target() as target, _running(source, folder, offset_ms) as nodes:
        api = nodes[facts["lagging"]]
        api.finalize()
        continued = data_directory.continue_work(api, target, facts["executions"])
        api.wait_for_state(facts["missed"], "COMPLETED")
        return {
            "work": continued,
            "missed": api.get(f"executions/{facts['missed']}/result")["documents"][0]["value"],
            "written": {
                name: [
                    node.get(f"tables/test/traffic/{key}")["value"] for key in facts["acknowledged"]
                ]
                for name, node in nodes.items()
            },
        }


@contextlib.contextmanager
def _running(source: Path, folder: Path, offset_ms: int = 0) -> Iterator[dict[str, Api]]:
    peers = [{"id": node, "rpc": f"127.0.0.1:{port}"} for node, port in _PORTS.items()]
    with recorded_ports(_LOCK_PORT, _PORTS.values()), contextlib.ExitStack() as stack:
        nodes = {
            peer["id"]: stack.enter_context(
                running_node(
                    source,
                    folder / peer["id"],
                    settings={**peer, "peers": peers},
                    variables={"MOLECULE_CLOCK_OFF_BY_MS": str(offset_ms)},
                    ca_of=None if peer["id"] == "n1" else folder / "n1",
                    kill=True,
                    wait=False,
                )
            )
            for peer in peers
        }
        for node in nodes.values():
            node.wait_until_ready()
        yield nodes
