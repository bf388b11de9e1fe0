"""Simulate the supervisor's report that its node process has died.

Invariant: the supervisor tries one voter after another until one accepts the report, and only while
its machine is not frozen.
"""

from typing import Protocol

from molecule.model.errors import NoLeader
from tests.simulation.clock import EventQueue
from tests.simulation.host import Host, ProcessState
from tests.simulation.network import Network
from tests.simulation.whole.machine import Machine
from tests.simulation.whole.member import NodeMember

_EVERY_S = 0.1
_TRIES = 100


class Scene(Protocol):
    """The parts of the simulated world that a death report needs."""

    queue: EventQueue
    network: Network
    hosts: dict[str, Host]
    machines: dict[str, Machine]


def report(scene: Scene, name: str, life: str) -> None:
    """Report that this incarnation of a machine's node process has ended."""
    others = [voter for voter in scene.hosts if voter != name]
    _try_next_voter(scene, name, life, [*others, name], 0)


def _try_next_voter(scene: Scene, name: str, life: str, order: list[str], tries: int) -> None:
    if tries >= _TRIES or scene.machines[name].is_frozen:
        return
    voter = order[tries % len(order)]
    pause_s = _EVERY_S if (tries + 1) % len(order) == 0 else 0.005

    def again() -> None:
        _try_next_voter(scene, name, life, order, tries + 1)

    host = scene.hosts[voter]
    member = host.member
    is_cut = voter != name and (
        scene.network.is_blocked(name, voter) or scene.network.is_blocked(voter, name)
    )
    if is_cut or host.state is not ProcessState.RUNNING or not isinstance(member, NodeMember):
        scene.queue.after(pause_s, again)
        return
    node, loop = member.node, member.loop
    assert node is not None

    async def tell() -> None:
        try:
            await node.report_death(name, life)
        except NoLeader:
            scene.queue.after(pause_s, again)
        except Exception:  # noqa: BLE001 - whatever it was, the next voter is asked
            scene.queue.after(_EVERY_S, again)

    scene.queue.after(0.002, loop.post, lambda: loop.create_task(tell()))
