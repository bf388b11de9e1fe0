"""On a site, serve the retries, submissions and waits that its hub relays."""

import contextlib
import hashlib
from collections.abc import Iterator
from typing import Final

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.relay.response_filter import Disclosure, placeholder
from molecule.hybrid.relay.site_policy import SitePolicy
from molecule.model.codec import payload
from molecule.model.errors import Forbidden, Overloaded
from molecule.model.hybrid import policy_refusals
from molecule.model.hybrid.link_call_types import BinaryMessage
from molecule.model.hybrid.relay import RelayedExecutions
from molecule.model.naming.idempotency_keys import key_or_batch_created_at_ms
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.responses.sensitivity import ERROR_CODE, ERROR_TEXT, REASON
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import door_pb2 as d

WAITS_MAX: Final = 32
"""Each wait occupies a call of the link, which deployments need too."""


class SiteExecutions:
    """Starts and awaits executions through the site's own API, and filters their results."""

    def __init__(self, context: HybridContext, policy: SitePolicy) -> None:
        self._context, self._policy = context, policy
        self._waits = 0

    async def submit(self, _hub: str, message: RelayedExecutions) -> BinaryMessage:
        """Retry an execution or start new ones. Only input documents need shared payloads."""
        relayed = d.SubmitRequest.FromString(message.body)
        target = relayed.retry_of or relayed.process
        scope = Scope.EXECUTION if relayed.retry_of else Scope.PROCESS
        named = {"environment": relayed.environment}
        environment = await self._policy.environment_of(scope, target, named)
        disclosure = self._policy.disclosure(environment)
        if not relayed.retry_of and "payloads" not in disclosure.shared:
            if any(map(_has_input, relayed.submissions)):
                raise policy_refusals.not_shared(
                    "submitting documents through the hub", "payloads", environment
                )
            self._context.residency.require_allowed("operate", environment, "running a process")
        with (
            self._wait_slot(relayed.wait_ms),
            self._policy.acting_for(
                message.caller, target, is_change=True, environment=environment
            ) as credentials,
        ):
            request = d.SubmitRequest(
                credentials=credentials,
                environment=relayed.environment,
                process=relayed.process,
                version=relayed.version,
                retry_of=relayed.retry_of,
                may_overwrite=relayed.may_overwrite,
                wait_ms=relayed.wait_ms,
                submissions=map(_submission, relayed.submissions),
            )
            reply = await self._context.api.service.submit(request, message.within_ms / 1000)
        results = []
        for result in reply.results:
            # A repeated key returns an earlier execution, whose own environment decides.
            owner = environment
            if result.repeated_key:
                owner = await self._policy.environment_of(Scope.EXECUTION, result.execution, {})
            results.append(filter_result(result, self._policy.disclosure(owner)))
        return BinaryMessage(body=d.SubmitReply(results=results).SerializeToString())

    async def wait(self, _hub: str, message: RelayedExecutions) -> BinaryMessage:
        """Wait for executions to finish."""
        relayed = d.AwaitRequest.FromString(message.body)
        environments = {
            execution: await self._policy.environment_of(Scope.EXECUTION, execution, {})
            for execution in relayed.executions
        }
        target = ", ".join(relayed.executions)
        with (
            self._wait_slot(relayed.wait_ms),
            self._policy.acting_for(message.caller, target, is_change=False) as credentials,
        ):
            request = d.AwaitRequest(
                credentials=credentials, executions=relayed.executions, wait_ms=relayed.wait_ms
            )
            reply = await self._context.api.service.wait_for(request, message.within_ms / 1000)
        results = [
            filter_result(result, self._policy.disclosure(environments.get(result.execution, "")))
            for result in reply.results
        ]
        return BinaryMessage(body=d.AwaitReply(results=results).SerializeToString())

    @contextlib.contextmanager
    def _wait_slot(self, wait_ms: int) -> Iterator[None]:
        slots = 1 if wait_ms else 0
        if self._waits + slots > WAITS_MAX:
            raise Overloaded(
                f"{WAITS_MAX} requests from the hub are already waiting at this site; retry later, "
                "or do not wait"
            )
        self._waits += slots
        try:
            yield
        finally:
            self._waits -= slots


def _has_input(submission: d.Submission) -> bool:
    """Return whether a submission has more than the empty document of "Run now"."""
    documents = payload.decode_documents(submission.input)
    return len(documents) > 1 or any(document.fields != {} for document in documents)


def _submission(relayed: d.Submission) -> d.Submission:
    # In the site's own key space, a repeated key would confirm a guess about a local key.
    digest = hashlib.sha256(relayed.idempotency_key.encode()).hexdigest()
    return d.Submission(
        idempotency_key=f"hub-{digest[:32]}",
        input=relayed.input,
        priority=relayed.priority,
        expires_in_ms=relayed.expires_in_ms,
        expires_at_ms=relayed.expires_at_ms,
        came_at_ms=key_or_batch_created_at_ms(relayed.idempotency_key) or 0,
    )


def filter_result(result: d.SubmitResult, disclosure: Disclosure) -> d.SubmitResult:
    """Return the result of a submission or a wait that the hub may see."""
    # Without an error code, `error` is the reason for the state, which an operator may have typed.
    is_reason = result.error_code in ("", "given_up", "cancelled")
    shared = d.SubmitResult(
        execution=result.execution,
        state=result.state,
        repeated_key=result.repeated_key,
        volatile=result.volatile,
        caught_errors=result.caught_errors,
        has_dead_letters=result.has_dead_letters,
        source_warnings=[disclosure.text(ERROR_TEXT, one) for one in result.source_warnings],
        error_code=disclosure.text(ERROR_CODE, result.error_code),
        error=disclosure.text(REASON if is_reason else ERROR_TEXT, result.error),
        refused_code=result.refused_code,
        refused_message=disclosure.text(ERROR_TEXT, result.refused_message),
        refused_retryable=result.refused_retryable,
        refused_definite=result.refused_definite,
        refused_http=result.refused_http,
    )
    if "payloads" in disclosure.shared:
        shared.result = result.result
    elif result.state == ExecutionState.COMPLETED:
        shared.error_code, shared.error = Forbidden.code, placeholder("payloads")
    return shared
