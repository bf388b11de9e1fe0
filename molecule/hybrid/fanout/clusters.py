"""Send one caller's reads and actions to the hub and to its sites, concurrently.

With more than eight sites, a site is not asked for failures if a report of the last 4 seconds shows
none, and is not awaited if it has been silent for 15 seconds.

Invariant: each call takes the path of a request that names its cluster, so it is authorized,
audited and filtered in the same way.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.access import policy
from molecule.access.policy import Actor
from molecule.hybrid.fanout.replies import HIDDEN, Json, Replies, malformed
from molecule.hybrid.local_api import ApiService
from molecule.hybrid.records import SiteRecord
from molecule.model.codec import lossless_json
from molecule.model.errors import MoleculeError, Unavailable
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.hybrid.relay import READ_SITE
from molecule.model.operations.declaration.base import Operation
from molecule.wire.v1 import door_pb2 as d

_READ_S: Final = 5.0
"""How long a combined read waits for a site before it leaves the site out."""
_STARTED_AT_ONCE: Final = 8


def addressed[RequestT: (d.ReadRequest, d.ActRequest, d.SubmitRequest, d.AwaitRequest)](
    request: RequestT, cluster: str
) -> RequestT:
    """Return a copy of a request for one cluster."""
    copy = type(request)()
    copy.CopyFrom(request)
    copy.credentials.site = "" if cluster == HUB else cluster
    return copy


@dataclass(slots=True)
class Clusters:
    """The hub and its sites, as one request reaches them."""

    service: ApiService
    sites: Mapping[str, SiteRecord]
    actor: Actor
    credentials: d.Credentials
    fresh: bool = False
    age_ms: int = 0
    """The age of the oldest data that has been read."""
    silent: dict[str, MoleculeError] = field(default_factory=dict)
    """The sites for which a read does not wait, with the reason."""

    def permits(self, cluster: str, permission: str, environment: str | None = None) -> bool:
        """Return whether the caller has a permission for anything at a cluster."""
        record = self.sites.get(cluster)
        actor = policy.at_site(self.actor, cluster, record.labels) if record else self.actor
        return policy.allows_somewhere(actor, permission, environment)

    async def read(
        self, operation: Operation, name: str, queries: Mapping[str, Mapping[str, str]]
    ) -> Replies:
        """Read from each cluster in `queries`, with its own query parameters."""

        async def read_one(cluster: str) -> d.ReadReply:
            if cluster in self.silent:
                raise self.silent[cluster]
            request = d.ReadRequest(
                credentials=self.credentials,
                resource=operation.name,
                id=name,
                query=queries[cluster],
                fresh=self.fresh,
            )
            try:
                async with asyncio.timeout(None if cluster == HUB else _READ_S):
                    return await self.service.read(addressed(request, cluster))
            except TimeoutError:
                raise Unavailable(f"site {cluster} did not answer within {_READ_S:g} s") from None

        # The caller did not ask for these sites, so the audit log must not fill with denials.
        lacking = {
            site: permission
            for permission in (operation.permission, READ_SITE)
            for site in queries
            if site != HUB and not self.permits(site, permission)
        }
        replies = await self._gather((one for one in queries if one not in lacking), read_one)
        if lacking:
            replies.errors[HIDDEN] = policy.denial(
                self.actor, max(lacking.values()), "at some sites"
            )
        return replies

    async def act(
        self, operation: Operation, name: str, arguments: Mapping[str, Mapping[str, Any]]
    ) -> Replies:
        """Carry out an action at each cluster in `arguments`, with its own arguments."""

        def act_at(cluster: str) -> Awaitable[d.ReadReply]:
            request = d.ActRequest(
                credentials=self.credentials,
                action=operation.name,
                id=name,
                json=lossless_json.dumps(arguments[cluster]),
            )
            return self.service.act(addressed(request, cluster))

        return await self._gather(arguments, act_at)

    async def _gather(
        self, clusters: Iterable[str], send: Callable[[str], Awaitable[d.ReadReply]]
    ) -> Replies:
        async def outcome(cluster: str) -> Json | MoleculeError:
            try:
                return self.decode(await send(cluster), cluster)
            except MoleculeError as error:
                return error

        tasks, replies = {}, Replies()
        async with asyncio.TaskGroup() as group:
            for cluster in clusters:
                tasks[cluster] = group.create_task(outcome(cluster))
                if len(tasks) % _STARTED_AT_ONCE == 0:
                    await asyncio.sleep(0)  # Hundreds of calls would delay Raft's heartbeats.
        for cluster, task in tasks.items():
            if isinstance(result := task.result(), MoleculeError):
                replies.errors[cluster] = result
            else:
                replies.views[cluster] = result
        return replies

    def decode(self, reply: d.ReadReply, cluster: str) -> Json:
        """Return the object in a reply, and note its age."""
        try:
            view = lossless_json.loads_stored(reply.json or b"{}")
        except ValueError:
            view = None
        if not isinstance(view, dict):
            raise malformed(cluster)
        self.age_ms = max(self.age_ms, reply.age_ms)
        return view
