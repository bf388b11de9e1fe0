"""A cluster clock that the test controls."""

from dataclasses import dataclass


@dataclass(slots=True)
class FakeClusterTime:
    """A cluster clock that advances only when the test sets it."""

    at_ms: int = 0
    forward_ms: int = 0

    def now_ms(self) -> int:
        return self.at_ms

    def set_forward_ms(self) -> int:
        return self.forward_ms
