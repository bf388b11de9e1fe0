"""Keep the first few values of a sequence, within a size limit."""

from dataclasses import dataclass, field
from typing import Any

from molecule.model.codec import lossless_json


@dataclass(slots=True)
class Budget:
    """The number of bytes of JSON that a response may still contain."""

    bytes_left: int

    def take(self, value: Any) -> bool:
        """Return whether a value fits, and deduct its size if it does."""
        try:
            size = len(lossless_json.dumps(value))
        except TypeError:
            return False  # The value is nested too deeply to be written as JSON.
        if size > self.bytes_left:
            return False
        self.bytes_left -= size
        return True


@dataclass(slots=True)
class Sample:
    """The first values that were added, and the number of all of them."""

    budget: Budget
    count_max: int
    values: list[Any] = field(default_factory=list)
    total: int = 0

    @property
    def is_open(self) -> bool:
        """Whether the next value may be kept. A sample has no gaps."""
        return self.total == len(self.values) < self.count_max

    def add(self, value: Any) -> None:
        """Count a value, and keep it if it fits."""
        if self.is_open and self.budget.take(value):
            self.values.append(value)
        self.total += 1
