"""Place executions on a chosen node and block them at the target, ready for a fault."""

import itertools
import os
import signal

import psutil

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.recorder import Hold


async def held_at(
    cluster: Cluster, node: str, process: str, prefix: str, hold: Hold
) -> tuple[str, str]:
    """Submit until an execution on this node is blocked at the target. Return its ID and name.

    A node that is still recovering from the previous test passes work to other nodes. Those
    executions also block at the target, and continue when the hold is released.
    """
    for number in itertools.count(1):
        name = f"{prefix}.{number}"
        execution = await cluster.accepted(process, name, at=node)
        await hold.reached(number)
        if (await cluster.show(execution))["node"] == node:
            return execution, name
    raise AssertionError


async def several_held_at(
    cluster: Cluster, node: str, process: str, prefix: str, hold: Hold, *, count: int
) -> list[str]:
    """Block one execution on this node and `count` more on any node, and return their IDs.

    The additional executions are submitted as one batch. Otherwise a blocked call could time out
    and move its execution before the test injects its fault.
    """
    first, _ = await held_at(cluster, node, process, prefix, hold)
    stand = len(set(hold.waiting))
    names = [f"{prefix}.and.{number}" for number in range(count)]
    more = await cluster.accepted_many(process, names, at=node)
    await hold.reached(stand + count)
    return [first, *more]


def caller(cluster: Cluster, hold: Hold, name: str = "") -> tuple[str, int]:
    """Return the node and PID of the worker that made the latest call with this name."""
    calls = zip(hold.waiting, hold.ports, strict=True)
    port = [port for called, port in calls if name in ("", called)][-1]
    workers = [(node, each.pid) for node in NODES for each in cluster.members(node, "worker")]
    ((node, pid),) = [(node, pid) for node, pid in workers if port in local_ports(pid)]
    return node, pid


def kill_caller(cluster: Cluster, hold: Hold, name: str = "") -> None:
    """Kill the worker that made the latest call with this name.

    If all workers were killed at once, the node could assign the retry to one that it does not yet
    know is dead. That attempt would be lost too, and would never reach the target.
    """
    os.kill(caller(cluster, hold, name)[1], signal.SIGKILL)


def local_ports(pid: int) -> set[int]:
    try:
        found = psutil.Process(pid).net_connections("inet")
    except psutil.NoSuchProcess:
        return set()  # an unrelated worker that has just exited
    return {each.laddr.port for each in found if each.laddr}


async def wait_for_workers_to_exit(cluster: Cluster, node: str, pids: set[int]) -> None:
    """Wait until the killed workers have exited, which takes a moment on a busy machine."""

    async def look() -> bool | None:
        return pids.isdisjoint(member.pid for member in cluster.members(node, "worker")) or None

    await poll_until(look, what=f"workers {pids} of {node} to exit", within_s=120)
