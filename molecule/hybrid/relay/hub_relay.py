"""On a hub, authorize and audit the API requests that name a site, and send them over its link.

Invariant: such a request never reaches a handler of the hub, and its response is never stored.
"""

import base64
import contextlib
from collections.abc import AsyncIterator, Mapping
from http import HTTPStatus
from typing import Any

from google.protobuf.message import DecodeError

from molecule.access import policy
from molecule.hybrid.design.hub_drafts import Files, HubDrafts
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.listeners.hub_listeners import HubListeners
from molecule.hybrid.records import SITES
from molecule.hybrid.relay import allow_list, callers
from molecule.model.codec import lossless_json
from molecule.model.errors import Forbidden, InvalidInput, MoleculeError, NotFound, Unauthenticated
from molecule.model.hybrid import relay
from molecule.model.hybrid.link_call_types import BinaryMessage, LinkMethod, ReplyT, RequestT
from molecule.model.operations.catalog import relayed_operations
from molecule.model.operations.declaration.base import Operation
from molecule.model.operations.declaration.placement import REPLY_S, Local
from molecule.model.operations.gateway import LIST_LISTENERS
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import submissions
from molecule.node.access.audit.auditor import AuditedRequest
from molecule.node.access.payloads import reveals
from molecule.node.access.request_guard import RequestGuard
from molecule.node.access.roles import site_grants
from molecule.wire.v1 import door_pb2 as d


class HubRelay:
    """Serves the gateway's requests whose credentials name a site."""

    def __init__(self, context: HybridContext, guard: RequestGuard) -> None:
        self._context, self._guard = context, guard
        self._drafts = HubDrafts(context)
        self.listeners = HubListeners(context, guard)

    async def read(self, request: d.ReadRequest) -> d.ReadReply:
        """Return a resource of a site."""
        if request.resource == LIST_LISTENERS.name:
            return await self.listeners.routes(request)
        query = dict(request.query)
        return await self._operation(
            request.resource, request, query, relay.READ_SITE, query=query, fresh=request.fresh
        )

    async def act(self, request: d.ActRequest) -> d.ReadReply:
        """Carry out an action at a site."""
        arguments = lossless_json.loads_stored(request.json) if request.json else {}
        return await self._operation(
            request.action,
            request,
            arguments,
            relay.CONTROL_SITE,
            body=request.json,
            wait_ms=request.wait_ms,
        )

    async def submit(self, request: d.SubmitRequest) -> d.SubmitReply:
        """Retry or submit executions at a site."""
        async with self._authorized(submissions.as_call(request), relay.CONTROL_SITE) as audited:
            self._guard.token_quotas.charge(audited.actor, len(request.submissions))
            reply = await self._executions(audited, relay.SUBMIT_EXECUTIONS, request, d.SubmitReply)
            audited.refusal = max((each.refused_code[:64] for each in reply.results), default="")
            return reply

    async def wait(self, request: d.AwaitRequest) -> d.AwaitReply:
        """Wait for executions of a site."""
        call = ApiCall(submissions.WAIT, ",".join(request.executions), {}, request.credentials)
        async with self._authorized(call, relay.READ_SITE) as audited:
            return await self._executions(audited, relay.AWAIT_EXECUTIONS, request, d.AwaitReply)

    async def _operation(
        self,
        name: str,
        request: d.ReadRequest | d.ActRequest,
        arguments: Mapping[str, Any],
        needs: str,
        **fields: Any,
    ) -> d.ReadReply:
        operation = relayed_operations().get(name) or Operation(
            name, permission=needs, runs=Local.NOT_RELAYED
        )
        call = ApiCall(operation, request.id, arguments, request.credentials)
        async with self._authorized(call, needs) as audited:
            if operation.relay is None:
                raise allow_list.not_relayed("this request")
            files = dict(request.files) if isinstance(request, d.ActRequest) else {}
            if files and operation.relay.files is None:
                raise allow_list.not_relayed("undeployed files")
            caller = callers.describe(audited.actor, call.credentials)
            message = relay.RelayedOperation(
                caller=caller, operation=name, name=call.name, **fields
            )
            worker_ms = self._context.config.limits.worker_reply_ms_max
            within_s = operation.relay.time_limit_s(worker_ms)

            async def send(given: Mapping[str, Any], sent: Files) -> relay.RelayedView:
                encoded = {path: base64.b64encode(each).decode() for path, each in sent.items()}
                parts = {"body": lossless_json.dumps(given), "files": encoded}
                draft = message.model_copy(update=parts)
                return await self._call(call, relay.CALL_OPERATION, draft, within_s)

            if operation.relay.files:
                view = await self._drafts.relay(audited.actor, call, files, send)
            else:
                view = await self._call(call, relay.CALL_OPERATION, message, within_s)
            audited.revealed = [{"site": call.credentials.site}] if view.has_payloads else []
            return d.ReadReply(json=view.body, age_ms=view.age_ms)

    async def _executions[ResultsT: (d.SubmitReply, d.AwaitReply)](
        self,
        audited: AuditedRequest,
        method: LinkMethod[relay.RelayedExecutions, BinaryMessage],
        request: d.SubmitRequest | d.AwaitRequest,
        reply_type: type[ResultsT],
    ) -> ResultsT:
        within_s = request.wait_ms / 1000 + REPLY_S
        message = relay.RelayedExecutions(
            caller=callers.describe(audited.actor, request.credentials),
            within_ms=int(within_s * 1000),
            body=_without_credentials(request),
        )
        encoded = await self._call(audited.call, method, message, within_s)
        count = len(
            request.executions if isinstance(request, d.AwaitRequest) else request.submissions
        )
        with contextlib.suppress(DecodeError):
            reply = reply_type.FromString(encoded.body)
            if len(reply.results) == count and all(map(_has_valid_status, reply.results)):
                audited.revealed = reveals.in_results(request, reply.results)
                return reply
        raise MoleculeError(f"site {request.credentials.site} sent a malformed reply")

    @contextlib.asynccontextmanager
    async def _authorized(self, call: ApiCall, needs: str) -> AsyncIterator[AuditedRequest]:
        """Audit the block, and run it only for a caller who may make the request somewhere.

        The site checks the caller's rights again, for the process that the request concerns.
        """
        async with self._guard.audited(call) as audited:
            credentials = d.Credentials(
                bearer=call.credentials.bearer,
                certificate=call.credentials.certificate,
                is_background=call.credentials.is_background,
            )
            actor = await self._guard.authenticator.authenticate(credentials)
            site = call.credentials.site
            audited.actor = site_grants.actor_at(self._context.records, actor, site)
            if call.operation.relay and call.operation.relay.opt_in == "design":
                audited.actor = callers.for_design(audited.actor)
            for permission in (needs, call.operation.permission):
                if not policy.allows_somewhere(audited.actor, permission):
                    raise policy.denial(actor, permission, f"at site {site}")
            await self._require_site(site)
            if self._guard.auditor is not None:
                await self._guard.auditor.announce(audited)
            yield audited

    async def _require_site(self, site: str) -> None:
        context = self._context
        if context.config.hub is None:
            raise InvalidInput(
                f"cluster {context.config.cluster} is not a hub, so it cannot relay a request to "
                f"site {site}; use the hub's context, or omit --site (the Molecule-Site header)"
            )
        if site not in context.records.all(SITES):
            await context.catch_up()  # Another node may have just added it.
            if site not in context.records.all(SITES):
                raise NotFound(f"there is no site {site}; see `molecule site list`", site=site)

    async def _call(
        self,
        call: ApiCall,
        method: LinkMethod[RequestT, ReplyT],
        message: RequestT,
        within_s: float,
    ) -> ReplyT:
        site = call.credentials.site
        try:
            return await self._context.calls.call(site, method, message, within_s=within_s)
        except Unauthenticated:
            # Status 401 would make a client discard its session at the hub.
            raise Forbidden(f"site {site} refused the request") from None


def _has_valid_status(result: d.SubmitResult) -> bool:
    status = result.refused_http
    is_error = HTTPStatus.BAD_REQUEST <= status <= HTTPStatus.INSUFFICIENT_STORAGE
    return not result.refused_code or (is_error and status != HTTPStatus.UNAUTHORIZED)


def _without_credentials(request: d.SubmitRequest | d.AwaitRequest) -> bytes:
    copy = type(request).FromString(request.SerializeToString())
    copy.ClearField("credentials")
    return copy.SerializeToString()
