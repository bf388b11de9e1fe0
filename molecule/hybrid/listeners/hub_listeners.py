"""On a hub, authenticate the callers of sites' listeners and send their requests over the links.

Invariant: the hub stores no part of a request or a response, and never sends a bearer token.
"""

from typing import Final

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.component.http.listener_protocols import IDENTIFYING_AUTHS
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.listeners import results
from molecule.hybrid.records import SITES
from molecule.hybrid.relay import callers
from molecule.model.errors import LinkDown, MoleculeError, NotFound
from molecule.model.hybrid import listeners
from molecule.model.hybrid.relay import RelayedCaller
from molecule.model.operations.declaration.base import SUBMIT
from molecule.node.access.audit import submissions
from molecule.node.access.request_guard import RequestGuard
from molecule.node.access.roles import site_grants
from molecule.node.submission import listener_requests
from molecule.wire.v1 import door_pb2 as d

_RETRY_AFTER_MS: Final = 5000


class HubListeners:
    """Serves the gateway's requests for paths under `/sites/SITE/in/`."""

    def __init__(self, context: HybridContext, guard: RequestGuard) -> None:
        self._context, self._guard = context, guard

    async def routes(self, request: d.ReadRequest) -> d.ReadReply:
        """Return a site's routes. Raises `NotFound` for an unknown site."""
        site, query = request.credentials.site, listeners.RoutesQuery(fresh=request.fresh)
        await self._require_site(site)
        try:
            routes = await self._context.calls.call(site, listeners.LIST_ROUTES, query)
        except LinkDown:
            raise _offline_error() from None
        table = {
            "items": routes.model_dump()["items"],
            # The response has the hub's origin, so the hub's sessions are the ones to protect.
            "has_sign_in": self._guard.authenticator.has_sign_in(),
            "tag": self._tag(routes.digest),
        }
        return d.ReadReply(json=orjson.dumps(table))

    async def submit(self, request: d.SubmitRequest, left_s: float) -> d.SubmitReply:
        """Send a request to a site's listener. `request.admitted` is the listener's `auth`."""
        digest = request.routes_tag.partition(":")[2]
        if request.routes_tag != self._tag(digest):
            raise listener_requests.no_listener_error(request)
        if request.admitted not in IDENTIFYING_AUTHS:
            return await self._relay(request, None, digest, left_s)
        actor, count = await self._authorize(request), len(request.submissions)
        self._guard.token_quotas.charge(actor, count)
        try:
            caller = callers.describe(actor, request.credentials)
            reply = await self._relay(request, caller, digest, left_s)
        except MoleculeError as error:
            self._guard.token_quotas.refund(actor, count if error.definite else 0)
            raise
        self._guard.token_quotas.refund(actor, sum(each.refused_definite for each in reply.results))
        return reply

    async def _relay(
        self, request: d.SubmitRequest, caller: RelayedCaller | None, digest: str, left_s: float
    ) -> d.SubmitReply:
        site = request.credentials.site
        request.credentials.ClearField("bearer")
        call = listeners.ListenerCall(
            site=site,
            caller=caller,
            routes_digest=digest,
            within_ms=int(left_s * 1000),
            body=request.SerializeToString(),
        )
        try:
            reply = await self._context.calls.call_leader(
                listeners.CALL_LISTENER, call, within_s=left_s
            )
        except LinkDown:
            raise _offline_error() from None
        return results.from_site(site, reply.body, count=len(request.submissions))

    def _tag(self, digest: str) -> str:
        """Return a string that changes with anything in a site's route table."""
        return f"{self._guard.authenticator.has_sign_in():d}:{digest}"

    async def _authorize(self, request: d.SubmitRequest) -> policy.Actor:
        sent = request.credentials
        async with self._guard.audited(submissions.as_call(request)) as audited:
            if request.admitted == "oidc":
                listener_requests.require_jwt(sent.bearer)
            credentials = d.Credentials(bearer=sent.bearer, certificate=sent.certificate)
            actor = await self._guard.authenticator.authenticate(credentials)
            audited.actor = actor = site_grants.actor_at(self._context.records, actor, sent.site)
            policy.require(actor, SUBMIT, Resource(request.environment, request.process))
        return actor

    async def _require_site(self, site: str) -> None:
        context = self._context
        if context.config.hub is not None and site not in context.records.all(SITES):
            await context.catch_up()  # Another node may have just added it.
        if context.config.hub is None or site not in context.records.all(SITES):
            # The message is that of an unknown path, so that it does not reveal the sites.
            raise NotFound("no listener is deployed at this path")


def _offline_error() -> LinkDown:
    return LinkDown("the site is not connected; retry later", retry_after_ms=_RETRY_AFTER_MS)
