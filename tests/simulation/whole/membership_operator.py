"""The operator of a whole-node run, who adds and removes machines and destroys their disks.

The operator uses only public operations and retries them when they are rejected. The product
decides about promotion and when a node may leave. Invariant: one machine leaves at a time, and a
disk is destroyed only if a majority of disks stays intact.
"""

import hashlib
import random
from collections.abc import Callable, Coroutine, Sequence
from typing import Any

from molecule.model.errors import MoleculeError, NotFound
from molecule.wire.v1 import commands_pb2 as c
from tests.simulation.host import Host
from tests.simulation.operator import Operator, Site
from tests.simulation.whole.node import Node

_WITHIN_S = 4.0
_PATIENCE_S = 6.0
_VOTERS_MAX = 5
_DRAIN_MS = 1_000
_PUT_MAX_S = 10.0
"""The longest time between storing a document and the log referencing it."""

OnResult = Callable[[Any, MoleculeError | None], None]
Ask = Callable[[Callable[[Node], Coroutine[Any, Any, Any]], OnResult], None]
"""Sends a request to a running node. The callback gets the result if the node survives."""


class MembershipOperator(Operator):
    """Makes the membership changes of one whole-node run."""

    def __init__(
        self,
        site: Site,
        rng: random.Random,
        founders: tuple[str, ...],
        *,
        ask: Ask,
        switch_off: Callable[[Host], None],
        changed: Callable[[], None],
        kinds: Sequence[str],
        from_s: float,
    ) -> None:
        """Create the operator. `changed` is called when a configuration is first seen committed."""
        super().__init__(site, rng, founders)
        self._ask_some = ask
        self._switch_off = switch_off
        self._changed = changed
        self._kinds = kinds
        self._changed_s = 0.0
        self._turn = 0
        self._waits_until_s = from_s
        """The time until which the operator waits for a response."""
        self._leaving: str | None = None
        self._letting_in: Host | None = None
        self._tokens = 0
        self._peers: dict[str, tuple[str, ...]] = {}
        """For each joining node, the voters at the time it was admitted."""

    def saw(self, host: Host) -> None:
        before = self.changes
        super().saw(host)
        if self.changes != before:
            self._changed_s = self._site.queue.now_s
            self._changed()
        in_force = self._in_force(host)
        if in_force is not None and in_force.index < self.committed.index:
            # A partitioned node still uses the previous voters, however old that configuration is.
            self._changed_s = self._site.queue.now_s

    def is_done(self) -> bool:
        """Return whether no node is joining or leaving."""
        enrolled = [host for host in self._site.hosts.values() if host.is_enrolled]
        return (
            self._leaving is None
            and self._letting_in is None
            and all(self._belongs(host) for host in enrolled)
            and super().is_done()
        )

    # Internals.

    def _round(self) -> None:
        self._later()
        if self.is_finishing:
            for host in self._site.hosts.values():
                # Without occasional snapshots, a full configuration history blocks further changes.
                host.call(lambda member: member.snapshot())
            self._give_new_peers()
        if self._site.queue.now_s < self._waits_until_s:
            return
        # The removal may be observed later than it is reported.
        self._forget_emptied()
        if self._leaving is not None:
            self._take_out(self._leaving)
        elif self._letting_in is not None:
            self._let_in(self._letting_in)
        elif not self.is_finishing:
            self._begin()

    def _give_new_peers(self) -> None:
        """Restart a joining node with new peers if all its original peers have left."""
        for name, peers in list(self._peers.items()):
            host = self._site.hosts[name]
            is_outside = host.is_enrolled and not self._belongs(host)
            if is_outside and not any(map(self.committed.is_voter, peers)):
                del self._peers[name]
                self._site.note("gets new peers", name)
                self._switch_off(host)
                host.kill()
                host.start()
                self._site.reach_changed()

    def _begin(self) -> None:
        """Start a new change, based on the committed configuration."""
        voters = self.committed.voter_ids
        enrolled = sum(host.is_enrolled for host in self._site.hosts.values())
        kind = self._rng.choice(self._kinds)
        some = self._rng.choice(voters)
        if kind == "join" and enrolled < _VOTERS_MAX:
            spares = [host for host in self._site.hosts.values() if not host.is_enrolled]
            if spares:
                self._letting_in = self._rng.choice(spares)
                self._tokens += 1
        elif kind == "leave" and len(voters) > 1:
            self._leaving = some
            self._drain(some)
        elif kind == "replace":
            self._lose_disk(self._site.hosts[some])
            self._leaving = self.emptied

    def _drain(self, name: str) -> None:
        result = c.Command(version=1, drain_node=c.DrainNode(node=name, timeout_ms=_DRAIN_MS))
        self._send(lambda node: node.propose([result], within_s=_WITHIN_S), _nothing)

    def _take_out(self, name: str) -> None:
        def gone() -> None:
            self._site.note("left", name)
            self._leaving = None
            self._retire(self._site.hosts[name])
            self._forget_emptied()

        def refused() -> None:
            # The node may have come back in the meantime and taken work again.
            if self.emptied is None:
                self._drain(name)

        self._send(lambda node: node.members.leave(name, within_s=_WITHIN_S), gone, refused)

    def _let_in(self, host: Host) -> None:
        digest = hashlib.sha256(f"{host.name} {self._tokens}".encode()).hexdigest()

        def admitted() -> None:
            self._letting_in = None
            host.empty_disk()
            host.is_enrolled = True
            self._peers[host.name] = self.committed.voter_ids
            self._site.note("joins", host.name, host.birth)
            host.start()
            self._site.reach_changed()

        name = host.name
        self._send(lambda node: node.members.let_in(name, digest, within_s=_WITHIN_S), admitted)

    def _send(
        self,
        ask: Callable[[Node], Coroutine[Any, Any, Any]],
        done: Callable[[], None],
        refused: Callable[[], None] = lambda: None,
    ) -> None:
        """Send a request once. Without a response in time, a later round sends it again."""
        self._turn += 1
        turn = self._turn
        self._waits_until_s = self._site.queue.now_s + _PATIENCE_S

        def on_result(found: Any, error: MoleculeError | None) -> None:
            del found
            if turn != self._turn:
                return
            self._turn += 1
            self._waits_until_s = 0.0
            self._site.note("was told", "" if error is None else error.message)
            # An earlier request, whose response was lost, may already have removed the node.
            (done if error is None or isinstance(error, NotFound) else refused)()

        self._ask_some(ask, on_result)

    def _retire(self, host: Host) -> None:
        if host.is_enrolled:
            self._switch_off(host)
        super()._retire(host)

    def needed(self, *, is_new: bool) -> int:
        """Return how many voters must store a new or an already referenced document.

        A new document is on a majority of the voters that its node knew when storing it. If
        membership changes have since left an even number of voters, half of them are enough to
        survive any loss that the cluster survives. The next repair copies it to the others.
        """
        count = len(self.committed.voters)
        is_one_lost = self.emptied is not None and self.committed.is_voter(self.emptied)
        is_counted = is_new and self._site.queue.now_s - self._changed_s > _PUT_MAX_S
        return (count // 2 + 1 if is_counted else count - count // 2) - is_one_lost


def _nothing() -> None:
    """Do nothing. A request that had no effect is sent again later."""
