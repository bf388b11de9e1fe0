"""Have a worker build only the processes that changed since this node's last build.

The node keeps the results, because workers come and go. A large repository is built in several
requests, so that a caller who times out and retries does not start again from the beginning.
"""

import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Final, NamedTuple

from molecule.config import Limits
from molecule.model.errors import Unavailable
from molecule.node.clocks.time_slices import in_slices
from molecule.support.sized_cache import SizedCache
from molecule.wire.v1 import worker_pb2 as w

_BUILT_PER_REQUEST_MIN: Final = 50
_BUILT_PER_REQUEST_MAX: Final = 500
_REPLY_LIMIT_SHARE: Final = 1 / 6
"""A request should take this part of `worker_reply_ms_max`, at the speed of the previous one."""


class _Build(NamedTuple):
    records: bytes
    versions: Mapping[str, bytes]
    """The encoded `BuiltVersion` of each process."""


class IncrementalBuilds:
    """The latest valid build of each environment's repository."""

    def __init__(
        self, build: Callable[[w.BuildPackage], Awaitable[w.WorkerReply]], limits: Limits
    ) -> None:
        """`build` sends a request to a worker, and raises if the files are invalid."""
        self._build = build
        self._allowed_s = limits.worker_reply_ms_max / 1000
        self._latest: SizedCache[str, _Build] = SizedCache(limits.packages_cached_bytes_max)

    async def build(self, environment: str, files: Mapping[str, bytes]) -> w.WorkerReply:
        """Return the same reply as a complete build of the repository."""
        latest = self._latest.get(environment) or _Build(b"", {})
        request = w.BuildPackage(
            environment=environment, files=dict(files), built_max=_BUILT_PER_REQUEST_MIN
        )
        deadline_s = time.monotonic() + self._allowed_s
        while True:
            request.records, started_s = latest.records, time.monotonic()
            reply = await self._build(request)
            versions = {name: latest.versions[name] for name in reply.increment.unchanged}
            versions |= {built.process: built.SerializeToString() for built in reply.versions}
            latest = _Build(reply.increment.records, versions)
            size_bytes = len(latest.records) + sum(map(len, versions.values()))
            self._latest.put(environment, latest, size_bytes)
            if not reply.increment.is_partial:
                break
            if (left_s := deadline_s - time.monotonic()) <= 0:
                raise Unavailable(
                    f"nothing was deployed, because only {len(versions):,} processes could be "
                    "validated within limits.worker_reply_ms_max; apply again, and this node "
                    "continues with the others"
                )
            wanted_s = min(left_s, self._allowed_s * _REPLY_LIMIT_SHARE)
            fitting = request.built_max * wanted_s / max(time.monotonic() - started_s, 0.001)
            request.built_max = min(
                max(int(fitting), _BUILT_PER_REQUEST_MIN), _BUILT_PER_REQUEST_MAX
            )
        reply.ClearField("increment")
        reply.ClearField("versions")
        async for name in in_slices(sorted(versions)):
            reply.versions.add().MergeFromString(versions[name])
        return reply
