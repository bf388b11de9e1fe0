"""Decide which requests are recorded in the audit log, and when.

After 20 denied changes, a node may accept only one such request per minute from that actor.

Invariant: an authenticated change starts only after its `started` record is committed, so a node
that dies midway leaves that record without an outcome. An anonymous caller must not be able to
cause commits, so a sign-in is recorded afterwards, before the caller receives the session. A
payload view is likewise committed before the caller receives the payload.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.access.policy import ADMIN, ANONYMOUS, Actor, ActorKind
from molecule.config import NodeConfig
from molecule.model import errors
from molecule.model.hybrid.current_policy import CurrentPolicy
from molecule.model.operations import mcp
from molecule.model.operations.administration.nodes import JOIN_CLUSTER
from molecule.model.operations.declaration.base import PUBLIC, SUBMIT
from molecule.model.operations.declaration.scopes import Scope
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import combined_requests, event_fields, key_digests
from molecule.node.access.audit.event_buffer import WINDOW_MS, Budget, Source
from molecule.node.access.audit.key_digests import KeyDigests
from molecule.node.access.audit.request_environment import environment_of
from molecule.node.access.audit.request_keys import keys_of
from molecule.node.access.audit.writer import AuditWriter
from molecule.node.access.resource_locator import ResourceLocator
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d

LATE_DENIALS_BURST: Final = 20
_OPTIONAL_WAIT_S: Final = 1.0
"""The wait for a record without which the request still proceeds."""


@dataclass(slots=True)
class AuditedRequest:
    """What is known about a request. The guard fills it in as the request proceeds."""

    call: ApiCall
    actor: Actor = ANONYMOUS
    environment: str = ""
    target: str = ""
    """Replaces the name in the call, if that name may contain a business key."""
    started: int = 0
    view: Mapping[str, Any] = field(default_factory=dict)
    revealed: Sequence[Mapping[str, Any]] = ()
    """The objects of the response whose payloads the caller receives."""
    key_digests: Sequence[str] = ()
    refusal: str = ""
    """The code of an error that the response contains instead of raising it."""


class Auditor:
    """Turns the requests that one node serves into audit events."""

    def __init__(
        self,
        config: NodeConfig,
        writer: AuditWriter,
        locator: ResourceLocator,
        digests: KeyDigests,
        residency: CurrentPolicy,
    ) -> None:
        self._config, self._node, self.writer = config, config.id, writer
        self._locator, self._digests = locator, digests
        self._residency = residency
        self._late_denials: dict[tuple[str, str], Budget] = {}
        """Budgets for denials by a handler, which come after a commit, by actor and operation."""

    @contextlib.asynccontextmanager
    async def observe(self, request: AuditedRequest) -> AsyncIterator[None]:
        """Record the outcome of the request that the block serves."""
        try:
            yield
        except errors.Denied as error:
            await self.record_denial(request, error)
            raise
        except errors.ApprovalRequired as error:
            event = self._event(request, "pending")
            event.details["promotion"] = str(error.facts.get("promotion", ""))
            self.writer.add(event)
            raise
        except errors.MoleculeError as error:
            self._record_failure(request, "failed" if error.definite else "unknown", error.code)
            raise
        except BaseException:
            self._record_failure(request, "unknown", "interrupted")
            raise
        await self._record_success(request)

    async def announce(self, request: AuditedRequest) -> None:
        """Commit the `started` record of a change. If this raises, the change must not be made."""
        if not event_fields.is_change(request.call) or _is_public(request):
            return
        if combined_requests.is_already_recorded():
            return
        budget = self._late_denials.get((request.actor.subject, request.call.operation.name))
        if budget is not None and budget.is_empty(self.writer.now_ms()):
            raise errors.Overloaded(
                f"too many such requests by {request.actor.subject} were denied: wait a minute",
                retry_after_ms=WINDOW_MS,
            )
        await self._find_environment(request)
        await self._find_keys(request)
        event = self._event(request, "started")
        if request.call.operation.diagnostic:
            # These are the way out when no leader can write, as on a full disk.
            with contextlib.suppress(errors.MoleculeError, TimeoutError):
                async with asyncio.timeout(_OPTIONAL_WAIT_S):
                    request.started = await self.writer.commit(event)
            return
        try:
            request.started = await self.writer.commit(event)
        except errors.OutcomeUnknown:
            raise errors.NoLeader(
                "nothing was changed, because a majority of voters did not confirm the request's "
                "audit record in time"
            ) from None

    async def record_denial(self, request: AuditedRequest, error: errors.MoleculeError) -> None:
        """Record a denied request."""
        # An anonymous caller must not be able to cause lookups on disk.
        if request.actor != ANONYMOUS or request.call.operation.scope is Scope.PROCESS:
            await self._find_environment(request)
        if request.actor != ANONYMOUS:
            await self._find_keys_if_possible(request)
        event = self._event(request, "denied", error.code)
        if permission := error.facts.get("permission"):
            event.details["permission"] = str(permission)
        if subject := error.facts.get("refused_user"):
            event.actor = str(subject)  # The identity provider has authenticated this user.
        if request.started:
            key = (request.actor.subject, request.call.operation.name)
            self._late_denials.setdefault(key, Budget(LATE_DENIALS_BURST)).take(event.at_ms)
            self.writer.add(event)
        else:
            self.writer.add(event, _denial_source(request))

    def count_admin_token(self, use: str, credentials: d.Credentials, count: int = 1) -> None:
        """Count routine uses of the admin token, such as `read` or `submit`."""
        event = c.AuditEvent(
            actor=ADMIN.subject,
            action=f"admin_token.{use}",
            operation=use,
            outcome="succeeded",
            address=credentials.address,
            node=self._node,
            at_ms=self.writer.now_ms(),
            count=count,
        )
        self.writer.add(event, Source.ADMIN_TOKEN)

    def _record_failure(self, request: AuditedRequest, outcome: str, code: str) -> None:
        if request.started:
            combined_requests.record_failure(self._event(request, outcome, code), self.writer.add)
        elif event_fields.is_change(request.call) or request.call.credentials.tool:
            self.writer.add(self._event(request, outcome, code), _denial_source(request))
        elif request.actor == ADMIN:
            self.count_admin_token("read", request.call.credentials)

    async def _record_success(self, request: AuditedRequest) -> None:
        call = request.call
        if combined_requests.is_already_recorded():
            return
        if _is_public(request):
            if "session" in request.view:
                request.actor = Actor(ActorKind.USER, request.view["user"])
            # Any other public action only prepares a sign-in, and anyone can repeat it.
            if "session" in request.view or call.operation is JOIN_CLUSTER:
                await self.writer.commit(self._result_event(request))
        elif event_fields.is_change(call):
            await self._find_environment(request)
            await self._find_keys_if_possible(request)
            self.writer.add(self._result_event(request))
        # A successful check is followed by a submission, which has its own records.
        elif call.credentials.tool and call.operation is not mcp.CHECK_TOOL_CALL:
            await self._find_environment(request)
            await self._find_keys_if_possible(request)
            self.writer.add(self._event(request, "succeeded"), Source.TOOL_READ)
        elif request.actor == ADMIN:
            self.count_admin_token("read", call.credentials)
        if request.revealed:
            await self.record_reveal(request)

    async def record_reveal(self, request: AuditedRequest) -> None:
        """Commit a payload view. If this raises, the payload must not be returned."""
        # The residency filter removes these payloads before the response leaves the site.
        is_hub = request.actor.kind is ActorKind.HUB
        is_unshared = is_hub and not self._residency.shares_somewhere("payloads")
        if is_unshared:
            return
        await self._find_environment(request)
        # In the standard profile, the admin token must work without a majority.
        is_optional = request.actor == ADMIN and not self._config.security.is_regulated
        try:
            async with asyncio.timeout(_OPTIONAL_WAIT_S if is_optional else None):
                await self._find_keys(request)
                await self.writer.commit(*self._reveal_events(request, "succeeded"))
        except (errors.MoleculeError, TimeoutError) as error:
            outcome = ("succeeded", "") if is_optional else ("failed", "withheld")
            for event in self._reveal_events(request, *outcome):
                self.writer.add(event, Source.PAYLOAD_VIEW)
            if not is_optional:
                raise _withheld_error(request.call, str(error)) from error

    def _reveal_events(
        self, request: AuditedRequest, outcome: str, error: str = ""
    ) -> list[c.AuditEvent]:
        """Return one event, or several if the response has too many business keys for one."""
        digests, size = request.key_digests, key_digests.PER_RECORD_MAX
        events = [
            self._event(replace(request, key_digests=digests[start : start + size]), outcome, error)
            for start in range(0, len(digests) or 1, size)
        ]
        for event in events:
            event.action = "payload.read"
        return events

    def _result_event(self, request: AuditedRequest) -> c.AuditEvent:
        event = self._event(request, "failed" if request.refusal else "succeeded", request.refusal)
        event.details.update(event_fields.result_details(request.call, request.view))
        return event

    async def _find_environment(self, request: AuditedRequest) -> None:
        with contextlib.suppress(errors.MoleculeError):
            request.environment = request.environment or await environment_of(
                self._locator, request.call
            )

    async def _find_keys(self, request: AuditedRequest) -> None:
        try:
            keys = await keys_of(self._locator, request.call, request.revealed)
        except errors.MoleculeError:
            return  # A damaged row must not block the request that deals with it.
        request.key_digests = await self._digests.for_record(keys) or request.key_digests

    async def _find_keys_if_possible(self, request: AuditedRequest) -> None:
        if not request.key_digests:
            with contextlib.suppress(errors.MoleculeError, TimeoutError):
                async with asyncio.timeout(_OPTIONAL_WAIT_S):
                    await self._find_keys(request)

    def _event(self, request: AuditedRequest, outcome: str, error: str = "") -> c.AuditEvent:
        event = event_fields.describe(request.call, request.actor, request.environment)
        event.target = request.target or event.target
        if digests := request.key_digests[: key_digests.PER_RECORD_MAX]:
            event.details[key_digests.DETAIL] = " ".join(digests)
        event.outcome, event.error, event.started = outcome, error, request.started
        event.node, event.at_ms = self._node, self.writer.now_ms()
        return event


def _withheld_error(call: ApiCall, cause: str) -> errors.MoleculeError:
    problem = f"the payload is withheld because its view cannot be audited ({cause})"
    if event_fields.is_change(call) or call.operation.permission == SUBMIT:
        # A definite error would tell the caller that nothing was changed.
        return errors.OutcomeUnknown(f"the request was carried out, but {problem}")
    return errors.Unavailable(f"{problem}: try again when a majority of voters can write")


def _is_public(request: AuditedRequest) -> bool:
    return request.call.operation.permission == PUBLIC


def _denial_source(request: AuditedRequest) -> Source:
    return Source.ANONYMOUS_DENIAL if request.actor.kind is ActorKind.ANONYMOUS else Source.DENIAL
