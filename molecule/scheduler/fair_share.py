"""Share worker slots between processes of equal priority, in proportion to their weights.

A process that is below its share of the slots goes before one that has its share. Within each
group, the process with the lowest weighted virtual time goes first (stride scheduling).

Both slots and turns count, because one or two slots cannot honour weights, and turns alone let long
executions occupy every slot.

Invariant: while a process has work and is below its share, another process gets at most one turn
more than their weights allow between two of its turns.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName, Lane, Share


@dataclass(slots=True)
class Claim:
    """One process's demand for worker slots in a planning pass.

    It holds the process's lanes (queues of pending executions), weight and slot usage so far.
    """

    name: DeploymentName
    weight: int
    held: int
    virtual_time: int
    token_last: int
    served: int = 0
    fair_share: int = 1
    lanes: list[Lane] = field(default_factory=list)

    def __lt__(self, other: Claim) -> bool:
        return self._order() < other._order()

    def _order(self) -> tuple[bool, int, int, int, DeploymentName]:
        return (
            self.held >= self.fair_share,
            self.virtual_time,
            self.served,
            self.token_last,
            self.name,
        )

    def take_turn(self) -> None:
        """Account for one slot given to this process."""
        self.held += 1
        self.served += 1
        self.virtual_time += run_queues.TURN // self.weight


def build_claims(state: ClusterState, lanes: Iterable[Lane], *, slots: int) -> list[Claim]:
    """Return a `Claim` for each process that has a queue of pending executions in `lanes`.

    Each process's fair share is its weighted fraction of `slots`, rounded up and at least 1.
    """
    by_process: dict[DeploymentName, Claim] = {}
    for lane in lanes:
        name = (lane.environment, lane.process)
        claim = by_process.get(name)
        if claim is None:
            share = state.shares.get(name, Share())
            claim = by_process[name] = Claim(
                name,
                run_queues.weight_of(state, *name),
                share.held,
                max(share.virtual_time, state.turn),
                share.token_last,
            )
        claim.lanes.append(lane)
    weights = sum(claim.weight for claim in by_process.values())
    for claim in by_process.values():
        claim.fair_share = max(-(-slots * claim.weight // weights), 1)
    return list(by_process.values())
