"""Work that stands at the target and was given to one node: what a test then takes away."""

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
    """Submit until one execution runs on this node and stands at the target; its id and name.

    A node that only comes back from the test before gives its work to others. Those stand at the
    target too, and go on when the hold ends.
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
    """The same, and so many more that this node accepts and any node may have; their ids.

    Those come at once: the time-outs of the calls that stand run meanwhile, and one that passes
    takes its execution from the node before the test does.
    """
    first, _ = await held_at(cluster, node, process, prefix, hold)
    stand = len(set(hold.waiting))
    names = [f"{prefix}.and.{number}" for number in range(count)]
    more = await cluster.accepted_many(process, names, at=node)
    await hold.reached(stand + count)
    return [first, *more]


def caller(cluster: Cluster, hold: Hold, name: str = "") -> tuple[str, int]:
    """The node and the worker whose call came last, of those with this name."""
    calls = zip(hold.waiting, hold.ports, strict=True)
    port = [port for called, port in calls if name in ("", called)][-1]
    workers = [(node, each.pid) for node in NODES for each in cluster.members(node, "worker")]
    ((node, pid),) = [(node, pid) for node, pid in workers if port in _ports(pid)]
    return node, pid


def kill_caller(cluster: Cluster, hold: Hold, name: str = "") -> None:
    """`kill -9` of the worker whose call came last, of those with this name.

    With all workers dead at once a try may be given to one whose death its node has not seen yet:
    that one would be lost too, and never stand at the target.
    """
    os.kill(caller(cluster, hold, name)[1], signal.SIGKILL)


def _ports(pid: int) -> set[int]:
    try:
        found = psutil.Process(pid).net_connections("inet")
    except psutil.NoSuchProcess:
        return set()  # another one, which ended a moment ago
    return {each.laddr.port for each in found if each.laddr}


async def workers_end(cluster: Cluster, node: str, pids: set[int]) -> None:
    """Wait until none of them lives: a busy machine takes a moment to end who was killed."""

    async def look() -> bool | None:
        return pids.isdisjoint(member.pid for member in cluster.members(node, "worker")) or None

    await poll_until(look, what=f"the end of workers {pids} of {node}", within_s=120)
