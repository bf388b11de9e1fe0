"""Choose the next fault and its victim from a seed, using every kind equally often."""

import random
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final, TypeVar

from chaos.faults.fault import Aim, FaultKind
from chaos.faults.kinds import KINDS

_T = TypeVar("_T")
_AGAIN_MAX: Final = 2


@dataclass(frozen=True, slots=True)
class Strike:
    """A planned fault: its kind and its victim role."""

    kind: FaultKind
    aim: Aim

    def __str__(self) -> str:
        return f"{self.kind.name} of {self.aim}"


class Plan:
    """An endless fault schedule. Each pass has every kind once, with a new order and victim.

    An unconfirmed fault is retried immediately, up to a few times per kind.
    """

    def __init__(self, rng: random.Random, names: Sequence[str], named: Sequence[str] = ()) -> None:
        self._without_turn = set(named) & set(names)
        self._planned = _rounds(rng, names)
        self._again: list[Strike] = []
        self._misses: Counter[str] = Counter()

    @property
    def owes(self) -> bool:
        """Whether a retry is pending, or a requested kind has not been injected yet."""
        return bool(self._again or self._without_turn)

    def next(self) -> Strike:
        """Return the next fault to inject."""
        strike = self._again.pop(0) if self._again else next(self._planned)
        self._without_turn.discard(strike.kind.name)
        return strike

    def missed(self, strike: Strike) -> None:
        """Schedule a retry of an unconfirmed fault, unless its kind has no retries left."""
        self._misses[strike.kind.name] += 1
        if self._misses[strike.kind.name] <= _AGAIN_MAX:
            self._again.append(strike)


def _rounds(rng: random.Random, names: Sequence[str]) -> Iterator[Strike]:
    aims = {name: _shuffled(rng, KINDS[name].aims) for name in names}
    turn = 0
    while True:
        for name in _shuffled(rng, tuple(names)):
            yield Strike(KINDS[name], aims[name][turn % len(aims[name])])
        turn += 1


def _shuffled(rng: random.Random, items: Sequence[_T]) -> list[_T]:
    return rng.sample(items, len(items))
