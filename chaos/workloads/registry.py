"""List all workloads by name, and create those of a run."""

from collections.abc import Callable, Iterable, Mapping
from typing import Final

from chaos.runner import membership_changes, servers
from chaos.workloads.base import Workload
from chaos.workloads.bookings import Bookings
from chaos.workloads.callers import Callers
from chaos.workloads.deploys import Deploys
from chaos.workloads.forks import Forks
from chaos.workloads.journeys import Journeys
from chaos.workloads.lanes import Lanes
from chaos.workloads.loads import Loads
from chaos.workloads.messages import Messages
from chaos.workloads.orders import Orders
from chaos.workloads.payments import Payments
from chaos.workloads.probes import Probes
from chaos.workloads.registers import Registers
from chaos.workloads.ticks import Ticks
from chaos.workloads.turns import Turns

_FACTORIES: Final[Mapping[str, Callable[[], Workload]]] = {
    "orders": Orders,
    "lanes": Lanes,
    "turns": Turns,
    "forks": Forks,
    "journeys": Journeys,
    "loads": Loads,
    "callers": Callers,
    "probes": Probes,
    "registers": Registers,
    "ticks": Ticks,
    "bookings": Bookings,
    "messages": Messages,
    "payments": Payments,
}
NAMES: Final = (*_FACTORIES, Deploys.name)
MEMBERS: Final = "members"
"""A pseudo-workload in which nodes keep leaving and rejoining while faults hit the others. The
runner executes it. It runs only on request, because few faults are then isolated and the outage
goals do not apply.
"""


def create_workloads(names: tuple[str, ...]) -> list[Workload]:
    """Create the named workloads, always including `orders`, whose effects the checks need."""
    wanted = [name for name in _FACTORIES if name in names or name == Orders.name]
    workloads = [_FACTORIES[name]() for name in wanted]
    if Deploys.name in names:
        workloads.append(Deploys(tuple(workloads)))
    return workloads


def servers_of(workloads: Iterable[Workload]) -> tuple[str, ...]:
    """Return the real servers that the workloads' processes use."""
    return servers.used_by(text for one in workloads for text in one.processes().values())


def unavailable_reason(name: str) -> str:
    """Return why a workload cannot run on this machine, or an empty string if it can."""
    if name == MEMBERS:
        return membership_changes.unavailable_reason()
    used = servers_of([_FACTORIES[name]()]) if name in _FACTORIES else ()
    return "; ".join(filter(None, map(servers.unavailable_reason, used)))
