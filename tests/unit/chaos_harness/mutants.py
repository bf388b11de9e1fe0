"""Define a mutant: one violation planted in a valid history, and the rule that must find it.

A mutant changes as little as a real bug would, and returns an ID that the violation must name. It
must violate no other invariant.
"""

from collections.abc import Callable
from dataclasses import dataclass

from tests.unit.chaos_harness.history_edits import Edit

Plant = Callable[[Edit], str]


@dataclass(frozen=True)
class Mutant:
    """A bug in the product, as it would appear in a history."""

    invariant: str
    rule: str
    plant: Plant


class Mutants(dict[str, Mutant]):
    """Mutants by the name of the function that plants them."""

    def of(self, invariant: str, rule: str) -> Callable[[Plant], Plant]:
        """Return a decorator that registers a mutant."""

        def take(plant: Plant) -> Plant:
            self[plant.__name__] = Mutant(invariant, rule, plant)
            return plant

        return take
