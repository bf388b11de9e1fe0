"""Track the packages that a worker holds, so that each is sent to it only once.

Invariant: a worker has every tracked package, because it evicts in the same order and keeps twice
as many bytes.
"""

from collections.abc import Sequence

from molecule.config import Limits
from molecule.support.sized_cache import SizedCache
from molecule.wire.v1 import worker_pb2 as w


class SentPackages:
    """The packages that were recently sent to one worker."""

    def __init__(self, limits: Limits) -> None:
        self._sent: SizedCache[str, w.PutPackage] = SizedCache(limits.packages_cached_bytes_max)

    def messages_for(self, order: w.ToWorker, packages: Sequence[w.PutPackage]) -> list[w.ToWorker]:
        """Return the order, preceded by those of its packages that the worker lacks."""
        messages = []
        for package in packages:
            # Settings keep their name when they change. The node's cache returns the same object
            # until then, and comparing objects finds that without reading the content.
            sent = self._sent.get(package.version)
            if sent is package:
                continue
            if sent == package:
                self._sent.replace(package.version, package)
            else:
                self._sent.put(package.version, package, len(package.content))
                messages.append(w.ToWorker(package=package))
        return [*messages, order]
