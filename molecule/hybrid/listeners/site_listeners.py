"""On a site, serve the requests that its hub relays to listeners.

Invariant: the hub reaches a process only if its active version has `via_hub: true` and the site's
settings allow it. The site verifies `hmac` and `basic` itself, whatever the hub claims.
"""

import asyncio
import contextlib
import hashlib
import time
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from molecule.access import policy
from molecule.access.grants import Resource, Right
from molecule.access.policy import Actor
from molecule.cluster.rules import listener_routes
from molecule.cluster.state.records.listener import Listener
from molecule.component.http.listener_protocols import CHECKED_AUTHS, IDENTIFYING_AUTHS
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.listeners import results
from molecule.hybrid.listeners.link_capacity import LinkShare
from molecule.hybrid.relay import callers
from molecule.model.codec import lossless_json
from molecule.model.errors import Forbidden, OutcomeUnknown, Unauthenticated
from molecule.model.hybrid.link_call_types import HUB, BinaryMessage
from molecule.model.hybrid.listeners import (
    ROUTES_MAX,
    ListenerCall,
    RoutesQuery,
    SiteRoute,
    SiteRoutes,
)
from molecule.model.hybrid.policy_refusals import listener_refusal
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.declaration.base import SUBMIT
from molecule.model.operations.gateway import (
    AUTHENTICATE_LISTENER_REQUEST,
    ListenerRequestArguments,
)
from molecule.node.submission import listener_requests
from molecule.rpc import large_payloads
from molecule.wire.v1 import door_pb2 as d

_TRANSIT_S: Final = 0.5
"""The part of the hub's deadline that is reserved for crossing the link in both directions."""


class SiteListeners:
    """Lists the listeners that have opted in, and submits the hub's requests to them."""

    def __init__(self, context: HybridContext, share: LinkShare) -> None:
        self._context, self._share = context, share
        self._digest, self._digest_expires_s = "", 0.0
        self._versions: dict[tuple[str, str], str] = {}
        """The active versions from which the digest was computed."""

    async def routes(self, _hub: str, query: RoutesQuery) -> SiteRoutes:
        """Return the routes, including those that the settings forbid, whose callers learn why."""
        if query.fresh:
            await self._context.catch_up()
        return self._read_routes()

    def _read_routes(self) -> SiteRoutes:
        context = self._context
        views = listener_routes.gateway_views(context.state(), via_hub_only=True)
        visible = [view for view in views if context.residency.includes(view["environment"])]
        self._digest = hashlib.sha256(lossless_json.dumps(visible)).hexdigest()[:32]
        self._digest_expires_s = time.monotonic() + context.config.limits.listeners_kept_ms / 1000
        self._versions = {name: each.version for name, each in context.state().deployments.items()}
        items = tuple(SiteRoute(**view) for view in visible[:ROUTES_MAX])
        return SiteRoutes(items=items, digest=self._digest)

    def _are_routes_current(self, digest: str, relayed: d.SubmitRequest) -> bool:
        """Return whether the hub's routes are current. Those of other processes may lag briefly."""
        name = relayed.environment, ProcessName(relayed.process)
        active = self._context.state().deployments.get(name)
        is_redeployed = active is not None and active.version != self._versions.get(name)
        if is_redeployed or digest != self._digest or time.monotonic() > self._digest_expires_s:
            self._read_routes()
        return digest == self._digest

    async def call(self, _hub: str, message: ListenerCall) -> BinaryMessage:
        """Authenticate and submit a request. Without a submission, only authenticate it."""
        relayed = d.SubmitRequest.FromString(message.body)
        with self._share.slot(HUB, is_authenticated=message.caller is not None):
            reply = await self._submit(message, relayed)
            await self._share.wait_for_room(HUB, reply.ByteSize())
        return BinaryMessage(body=reply.SerializeToString())

    async def _submit(self, message: ListenerCall, relayed: d.SubmitRequest) -> d.SubmitReply:
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + message.within_ms / 1000 - _TRANSIT_S
        if not self._are_routes_current(message.routes_digest, relayed):
            raise listener_requests.no_listener_error(relayed)
        listener = self._find_listener(relayed)
        with self._credentials(message, relayed) as credentials:
            if listener.auth in CHECKED_AUTHS:
                await self._verify_caller(relayed, credentials, listener)
                self._find_listener(relayed)  # A deployment may have happened meanwhile.
            if reason := self._refusal(relayed):
                raise Forbidden(reason)
            if not relayed.submissions:
                return d.SubmitReply()
            sent, waits = relayed.submissions[0], listener.reply == "result"
            request = d.SubmitRequest(
                credentials=credentials,
                environment=relayed.environment,
                process=relayed.process,
                listener=relayed.listener,
                admitted=listener.auth,
                wait_ms=min(relayed.wait_ms, listener.timeout_ms) if waits else 0,
            )
            request.submissions.add(
                idempotency_key=sent.idempotency_key, input=sent.input, content=sent.content
            )
            reply = await self._context.api.service.submit(request, deadline_s - loop.time())
        if reason := self._refusal(relayed):
            # The policy was narrowed while the request ran, so `Forbidden` would be untrue.
            raise OutcomeUnknown(f"the response was withheld, because {reason}")
        (result,) = reply.results
        bytes_max = self._context.config.limits.rpc_message_bytes_max // 2
        if result.ByteSize() < large_payloads.LARGE_BYTES:
            shared = results.for_hub(result, waits=waits, bytes_max=bytes_max)
        else:
            shared = await asyncio.to_thread(
                results.for_hub, result, waits=waits, bytes_max=bytes_max
            )
        return d.SubmitReply(results=[shared])

    def _refusal(self, relayed: d.SubmitRequest) -> str:
        settings = self._context.residency.settings
        return listener_refusal(settings, relayed.environment, relayed.process)

    def _find_listener(self, relayed: d.SubmitRequest) -> Listener:
        """Return the listener, or raise `NotFound`, after which the hub reloads its routes."""
        listener = listener_requests.find_listener(self._context.state(), relayed)
        if (
            listener is None
            or not listener.via_hub
            or not self._context.residency.includes(relayed.environment)
            or listener.auth != relayed.admitted
        ):
            raise listener_requests.no_listener_error(relayed)
        return listener

    @contextlib.contextmanager
    def _credentials(
        self, message: ListenerCall, relayed: d.SubmitRequest
    ) -> Iterator[d.Credentials]:
        sent = relayed.credentials
        origin = d.Credentials(address=sent.address, request=sent.request, trace=sent.trace)
        if relayed.admitted not in IDENTIFYING_AUTHS:
            yield origin
            return
        with self._context.api.acting_as(self._actor(message, relayed)) as credentials:
            credentials.MergeFrom(origin)
            credentials.certificate = sent.certificate
            yield credentials

    def _actor(self, message: ListenerCall, relayed: d.SubmitRequest) -> Actor:
        """Return the caller, limited to one process so that its keys cannot match another's."""
        actor = policy.ANONYMOUS
        if message.caller is not None:
            actor = callers.site_actor(
                message.caller, self._context.residency.settings, needs=SUBMIT, reads_data=False
            )
        policy.require(actor, SUBMIT, Resource(relayed.environment, relayed.process))
        only = Right((SUBMIT,), relayed.environment, relayed.process)
        return replace(actor, limits=(*actor.limits, (only,)))

    async def _verify_caller(
        self, relayed: d.SubmitRequest, credentials: d.Credentials, listener: Listener
    ) -> None:
        arguments = ListenerRequestArguments(
            environment=relayed.environment,
            listener=relayed.listener,
            headers=dict(relayed.unverified.headers),
            token_in=listener.token_in,
        )
        check = d.ActRequest(
            credentials=credentials,
            action=AUTHENTICATE_LISTENER_REQUEST.name,
            id=relayed.process,
            json=lossless_json.dumps(arguments),
            files={"body": relayed.unverified.body},
        )
        try:
            await self._context.api.service.act(check)
        except Unauthenticated as error:
            # A sender must not be told that a URL works if the site would refuse its events.
            if error.facts.get("ping") and (reason := self._refusal(relayed)):
                raise Forbidden(reason) from None
            raise
