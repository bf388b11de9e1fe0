"""Track the packages that a worker holds, so that each is sent to it only once."""

from collections.abc import Sequence
from typing import Final

from molecule.config import Limits
from molecule.wire.v1 import worker_pb2 as w

_TRACKED_PACKAGES_MAX: Final = 128
"""The number of packages that a worker is assumed to have cached. Its cache holds twice as many."""


class SentPackages:
    """The packages that were recently sent to one worker."""

    def __init__(self, limits: Limits) -> None:
        self._limits = limits
        self._sent: dict[str, int] = {}

    def messages_for(self, order: w.ToWorker, packages: Sequence[w.PutPackage]) -> list[w.ToWorker]:
        """Return the order, preceded by those of its packages that the worker lacks."""
        messages = []
        for package in packages:
            content = hash(package.content)
            if self._sent.get(package.version) != content:
                self._sent.pop(package.version, None)
                self._sent[package.version] = content
                if len(self._sent) > _TRACKED_PACKAGES_MAX:
                    del self._sent[next(iter(self._sent))]
                messages.append(w.ToWorker(package=package))
        return [*messages, order]
