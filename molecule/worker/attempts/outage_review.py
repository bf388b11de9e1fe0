"""Gather the evidence about a failed request, and open the circuit breaker for an outage.

`outage_detection.py` has the rules. This module never sends the failed request again.
"""

from dataclasses import replace
from functools import partial
from typing import Final

from molecule.definition.process.model import StepNode
from molecule.engine.operations import outages
from molecule.engine.protocol.events import RequestFailed, RequestPerformed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.http_statuses import GATEWAY_CODES, code_of
from molecule.engine.protocol.instructions import PerformRequest
from molecule.engine.protocol.outage_waits import OutageWait
from molecule.model.effect import Blame, Effect, ErrorClass
from molecule.worker.attempts import outage_detection
from molecule.worker.attempts.connection_gates import GateClient
from molecule.worker.attempts.outage_detection import Evidence, Verdict
from molecule.worker.network import control_requests, reach_tests
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.security import login_backoff

_TEST_S: Final = 5
_RECENT_MS: Final = 1_000
_TESTED_CODES: Final = GATEWAY_CODES | {"http_503", "not_ready", "unavailable"}
_GATEWAY_TIMEOUTS: Final = ("http_504", "http_522", "http_524")
_CONTROL_VALID_MS: Final = 30_000
_PROBES_PER_SEND: Final = 20
_PROBES_BEFORE_COMPARISON: Final = 2
"""A comparison is final, so a short fault must first have had the time to pass."""
_COMPARISON_INTERVAL_MS_MAX: Final = 500
"""Under a lower rate limit, the requests of a comparison would not get their permits together."""


def skips_breaker(
    gates: GateClient, item: PerformRequest, opened: OpenedProcess, now_ms: int
) -> bool:
    """Return whether a read may pass the automatic breaker, because only writes may be failing."""
    name = item.step.connection
    if item.step.effect is not Effect.PURE or not gates.is_restricted(name):
        return False
    failed_at_ms = max(item.outage.since_ms if item.outage else 0, opened.outage_at_ms.get(name, 0))
    is_due = now_ms >= failed_at_ms + outages.READ_AGAIN_MS
    return is_due and outages.only_reads(opened.process, item.step)


async def reason_to_withhold(
    gates: GateClient, item: PerformRequest, opened: OpenedProcess, now_ms: int
) -> Failure | None:
    """Probe an outage with a control request, because a `once` request would end up in doubt."""
    step, probes = item.step, item.outage.probes if item.outage else 0
    # Some services always fail for HEAD, so the request itself is still sent at times.
    if (probes + 1) % _PROBES_PER_SEND == 0:
        return None
    if opened.gate(step.connection).has_breaker or step.guard.has_breaker:
        return None
    # The check can outlast a permit or an intent, and must not be repeated for the next one.
    if now_ms < opened.checked_at_ms.get(step.path, 0) + _CONTROL_VALID_MS:
        return None
    if not (await gates.status(item)).is_serving:
        code = await control_requests.response_code(step, opened, _TEST_S)
        if code in GATEWAY_CODES or code == "http_503":
            message = (
                f"{item.request.target} was not sent, because the service is still down: "
                f"HEAD {control_requests.path_of(step)} -> {code.removeprefix('http_')}"
            )
            failure = Failure(ErrorClass.TRANSIENT_DEFINITE, code, message, step.path)
            return opened.redact_failure(step, failure)
    opened.checked_at_ms[step.path] = now_ms
    return None


async def record_success(
    gates: GateClient, item: PerformRequest, opened: OpenedProcess, event: RequestPerformed
) -> None:
    """Remember that the step and its credentials work."""
    opened.succeeded_at_ms[item.step.path] = event.at_ms - event.duration_us // 1_000
    if opened.outage_at_ms:
        opened.outage_at_ms.pop(item.step.connection, None)
    backoff = opened.login_backoff(item.step.connections)
    if backoff is not None and not backoff.has_worked:
        backoff.has_worked = True
        await gates.report_login(item)


async def ends_pause(gates: GateClient, item: PerformRequest, opened: OpenedProcess) -> bool:
    """Let a request that got a 401 log in again, if another request has succeeded since."""
    backoff = opened.login_backoff(item.step.connections)
    if backoff is None or not (await gates.status(item)).is_serving:
        return False
    backoff.resume()
    return True


async def review(
    gates: GateClient, item: PerformRequest, opened: OpenedProcess, event: RequestFailed
) -> RequestFailed:
    """Mark an outage, and open the automatic circuit breaker unless one is configured."""
    failure, step = event.failure, item.step
    gate, wait = opened.gate(step.connection), item.outage or OutageWait()
    is_automatic = not (gate.has_breaker or step.guard.has_breaker)
    is_unauthorized = code_of(failure) == outage_detection.UNAUTHORIZED
    if failure.is_login_rejected and is_unauthorized:
        event = await _review_password(gates, item, opened, event, is_automatic=is_automatic)
        failure = event.failure
    blame = outage_detection.blame_of(failure)
    is_refused = blame is Blame.CREDENTIAL or (blame and is_unauthorized)
    if blame in (Blame.RECORD, Blame.CONNECTION):
        return event
    if is_refused and not await _has_logged_in(gates, item, opened):
        return await review_credential(gates, item, opened, event)
    if failure.is_login_rejected:
        login = opened.login_id(step.connections, is_isolated=gates.is_isolated)
        pause = login_backoff.next_pause(wait.login_pause, login, event.at_ms)
        event = replace(event, login_pause=pause)
    elif blame is Blame.CREDENTIAL and wait.doubts_login and not event.sent:
        # This request's logins are paused. The next record of its list, or else the next execution,
        # shows whether the password still works.
        compares = wait.probes == 1 and _can_compare(item, opened)
        event = replace(event, doubts_login=True, needs_comparison=compares)
        is_automatic &= not (compares or (await gates.status(item)).has_waiters)
    is_confirmed = True
    if blame not in (Blame.TARGET, Blame.CREDENTIAL):
        # A connection's test is a different request, and may get a different response.
        compares = bool(blame and failure.response) and _can_compare(item, opened)
        if not compares and (name := await _unreachable_connection(step, opened, event)):
            # A request passes only the gate of its first connection.
            is_automatic &= name == step.connection
            event = replace(event, unreachable=name)
        elif blame is None:
            return event
        else:
            evidence = await _gather(gates, item, opened, event, blame, is_automatic=is_automatic)
            verdict = outage_detection.decide(evidence)
            if verdict is Verdict.BLAME_RECORD and compares:
                event = replace(event, needs_comparison=wait.probes >= _PROBES_BEFORE_COMPARISON)
                verdict = outage_detection.decide(
                    Evidence(blame, wait.probes + 1, others_wait=True)
                )
            elif verdict is Verdict.BLAME_RECORD and not _has_worked_since(item, opened):
                is_alike = await _fails_without_record(item, opened, failure)
                evidence = replace(evidence, fails_without_record=is_alike)
                verdict = outage_detection.decide(evidence)
            if verdict is Verdict.BLAME_RECORD:
                return replace(event, failure=replace(failure, blame=Blame.RECORD))
            is_automatic &= verdict is Verdict.OPEN_BREAKER
            is_confirmed = evidence.fails_without_record
    event = replace(event, is_outage=True, is_confirmed=is_confirmed)
    opened.outage_at_ms[step.connection] = event.at_ms
    if not is_automatic:
        return event
    await gates.open_breaker(item, gate)
    return replace(event, opened_breaker=step.connections[0])


async def review_credential(
    gates: GateClient, item: PerformRequest, opened: OpenedProcess, event: RequestFailed
) -> RequestFailed:
    """Blame the connection for a 401 if it has a credential that has never worked."""
    failure = event.failure
    if code_of(failure) != outage_detection.UNAUTHORIZED or failure.blame is not None:
        return event
    backoff = opened.login_backoff(item.step.connections)
    if backoff is None or backoff.has_succeeded or await _has_logged_in(gates, item, opened):
        return event
    return replace(event, failure=replace(failure, blame=Blame.CONNECTION))


async def _review_password(
    gates: GateClient,
    item: PerformRequest,
    opened: OpenedProcess,
    event: RequestFailed,
    *,
    is_automatic: bool,
) -> RequestFailed:
    """Blame the record for a 401 if the password works, or else let one other record try it."""
    step, wait = item.step, item.outage or OutageWait()
    if (backoff := opened.login_backoff(step.connections)) is None:
        return event
    status = await gates.status(item)
    is_first = status.is_serving or not (status.has_logged_in and is_automatic)
    # This request has opened the breaker, so only the success of another can have closed it.
    is_accepted: bool | None = wait.doubts_login and status.is_serving
    if not is_accepted and (is_first or wait.login_pause.rejections):
        log_in = partial(control_requests.accepts_password, step, opened, _TEST_S)
        is_accepted = await backoff.recheck(log_in)
        if is_accepted is False:
            return event  # A third rejection would lock an account that allows three.
    if is_accepted:
        backoff.resume()
        failure = replace(event.failure, is_login_rejected=False, blame=Blame.RECORD)
        return replace(event, failure=failure)
    # A cookie or a connection may outlive a changed password, and then proves nothing.
    if not is_automatic or getattr(await opened.client_of(step), "keeps_logins", True):
        return event
    if not (is_first or wait.doubts_login):
        return event
    backoff.allow_other(item.effect_key)
    return replace(event, doubts_login=True)


def _can_compare(item: PerformRequest, opened: OpenedProcess) -> bool:
    """Return whether a later record of the request's list can be sent right after it."""
    return bool(item.later) and not any(
        gate.has_breaker
        or (gate.has_rate and gate.rate_per_ms > gate.rate_limit * _COMPARISON_INTERVAL_MS_MAX)
        for gate in (item.step.guard, opened.gate(item.step.connection))
    )


def _has_worked_since(item: PerformRequest, opened: OpenedProcess) -> bool:
    """Return whether the same step has succeeded for another record while this one kept failing."""
    # The last requests of a service that is stopping may succeed just after its first error.
    succeeded_at_ms = opened.succeeded_at_ms.get(item.step.path, 0)
    return item.outage is not None and succeeded_at_ms > item.outage.since_ms + _RECENT_MS


async def _has_logged_in(gates: GateClient, item: PerformRequest, opened: OpenedProcess) -> bool:
    """Return whether a login has ever worked. If not, the setup is wrong and should fail now."""
    backoff = opened.login_backoff(item.step.connections)
    return backoff is not None and (backoff.has_worked or (await gates.status(item)).has_logged_in)


async def _unreachable_connection(
    step: StepNode, opened: OpenedProcess, event: RequestFailed
) -> str:
    """Return the connection whose test confirms an outage, or an empty string."""
    failure = event.failure
    if failure.error_class not in outage_detection.TRANSIENT:
        return ""
    is_suspected = failure.code in _TESTED_CODES or reach_tests.suggests_unreachable(failure.code)
    # The connector of an extension may have its own codes. A test would add to an overload.
    if is_suspected or not (event.sent or failure.blame is Blame.OVERLOAD):
        for name in step.connections:
            result = await reach_tests.run(opened, name, _TEST_S, needs_ready=True)
            if result.HasField("reached") and not result.reached:
                return name
    return ""


async def _gather(
    gates: GateClient,
    item: PerformRequest,
    opened: OpenedProcess,
    event: RequestFailed,
    blame: Blame,
    *,
    is_automatic: bool,
) -> Evidence:
    wait = item.outage or OutageWait(event.at_ms - _RECENT_MS)
    # A token that has just expired gets no retries, and earlier successes say nothing about it.
    has_history = item.outage is not None or event.failure.error_class in outage_detection.TRANSIENT
    succeeded_at_ms = opened.succeeded_at_ms.get(item.step.path, 0)
    others_succeed, others_wait = has_history and succeeded_at_ms > wait.since_ms, False
    if wait.probes and is_automatic:
        # This request has opened the breaker, so only the success of another can have closed it.
        status = await gates.status(item)
        # That request may have used another route of the gateway, which would cost a list all rows.
        others_succeed |= status.is_serving and not item.wait_limits.is_for_list
        others_wait = status.has_waiters or status.is_serving
    is_overdue = outage_detection.is_overdue(
        event.failure, item.wait_limits, waited_ms=event.at_ms - wait.since_ms
    )
    return Evidence(
        blame, wait.probes, is_overdue, others_succeed=others_succeed, others_wait=others_wait
    )


async def _fails_without_record(
    item: PerformRequest, opened: OpenedProcess, failure: Failure
) -> bool:
    """Send a control request, for a step that has no other record with which to compare."""
    code = code_of(failure)
    control = await control_requests.response_code(item.step, opened, _TEST_S)
    is_alike = control == code or {code, control} <= GATEWAY_CODES
    # A gateway waits longer for its service than the control request does.
    return is_alike or (control == "timeout" and code in _GATEWAY_TIMEOUTS)
