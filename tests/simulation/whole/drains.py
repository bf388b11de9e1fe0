"""A simulated operator who drains and undrains one node after another.

Invariant: only commands that a real operator could issue are used.
"""

import random
from collections.abc import Callable, Iterable

from molecule.wire.v1 import commands_pb2 as c
from tests.simulation.clock import EventQueue

_PAUSE_S = (0.2, 2.0)
_WITHIN_MS = (0, 200, 1_000, 5_000)
"""Drain deadlines, from none at all to long enough for most executions."""
_EMPTY_S = (0.1, 1.0, 6.0)

Propose = Callable[[c.Command, Callable[[], None]], None]


class Drains:
    """The node drains of one run."""

    def __init__(
        self, queue: EventQueue, rng: random.Random, nodes: Iterable[str], propose: Propose
    ) -> None:
        self._queue = queue
        self._rng = rng
        self._nodes = tuple(nodes)
        self._say = propose
        self.count = 0

    def next(self) -> None:
        """Schedule the next drain, which in turn schedules the one after it."""
        self._queue.after(self._rng.uniform(*_PAUSE_S), self._drain)

    def _drain(self) -> None:
        node = self._rng.choice(self._nodes)
        result = c.DrainNode(node=node, timeout_ms=self._rng.choice(_WITHIN_MS))
        self._say(c.Command(version=1, drain_node=result), self._count)
        self._queue.after(self._rng.choice(_EMPTY_S), self._undrain, node)

    def _undrain(self, node: str) -> None:
        result = c.Command(version=1, undrain_node=c.UndrainNode(node=node))
        self._say(result, _nothing)
        self.next()

    def _count(self) -> None:
        self.count += 1


def _nothing() -> None:
    """Do nothing. A node that stays drained is undrained after its next drain."""
