"""Which fault strikes next, and at whom: from a seed, every kind as often as the others."""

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
    """One fault of a plan."""

    kind: FaultKind
    aim: Aim

    def __str__(self) -> str:
        return f"{self.kind.name} of {self.aim}"


class Plan:
    """Without end. Each round has every kind once, in another order and at another aim.

    What was made and not seen to work is struck again at once, a few times for each kind.
    """

    def __init__(self, rng: random.Random, names: Sequence[str], named: Sequence[str] = ()) -> None:
        self._without_turn = set(named) & set(names)
        self._planned = _rounds(rng, names)
        self._again: list[Strike] = []
        self._misses: Counter[str] = Counter()

    @property
    def owes(self) -> bool:
        """Something was missed and has its next turn now, or was named and has had none."""
        return bool(self._again or self._without_turn)

    def next(self) -> Strike:
        """The next one."""
        strike = self._again.pop(0) if self._again else next(self._planned)
        self._without_turn.discard(strike.kind.name)
        return strike

    def missed(self, strike: Strike) -> None:
        """Nothing showed that it worked."""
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
