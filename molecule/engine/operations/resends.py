"""Judge the failure of a request that was sent again after an unknown outcome.

A refusal concerns only the request that got it. The earlier one may have succeeded, or may still be
running. A `once` request is sent again only so often after `verify` has found no effect.
"""

from dataclasses import replace
from typing import Final

from molecule.component.contract import Request
from molecule.engine.operations import outages, request_deadlines
from molecule.engine.protocol.failures import Failure, decode_response, is_refusal
from molecule.engine.protocol.outage_waits import UnclearSends
from molecule.engine.state.frames import Effects
from molecule.engine.state.run_state import Run
from molecule.model.effect import PARTIAL_CODES, Effect, ErrorClass

_CONFLICT: Final = 409
_CONFLICTS_VERIFIED_MAX: Final = 3
_NOTE: Final = " (an earlier try of this request may have succeeded)"


def prevent_older_repeat(run: Run, frame: Effects, request: Request) -> None:
    """Commit a message's write before a later message replaces it, so that it is not repeated."""
    if not _is_idempotent_write(frame) or _is_deduplicated(frame):
        return
    results = run.progress.results
    if (earlier := frame.results_before.get(request.target)) is not None:
        frame.needs = max(frame.needs, min(earlier + 1, results))
    frame.results_before[request.target] = results


def with_conflict_as_unknown(run: Run, frame: Effects, failure: Failure) -> Failure:
    """Return an unknown outcome for a 409 that the earlier request may cause while it runs."""
    if not _is_conflict(failure):
        return failure
    timeout_ms = request_deadlines.timeout_ms(run, frame)
    if frame.needs_intent:
        sends = frame.unclear_sends.sends if frame.unclear_sends else 0
        may_be_running = frame.is_known_not_done and sends < _CONFLICTS_VERIFIED_MAX
    else:
        is_recent = run.now_ms < run.taken_over_at_ms + timeout_ms and _is_deduplicated(frame)
        may_be_running = _is_idempotent_write(frame) and (frame.may_be_done or is_recent)
    if not may_be_running:
        return failure
    # The default retries together then outlast the earlier request's timeout.
    after_ms = max(failure.after_ms, timeout_ms // max(run.limits.retry_default_max, 1))
    return replace(_as_unknown(failure), after_ms=after_ms)


def with_earlier_doubt(run: Run, frame: Effects, failure: Failure, *, sent: bool) -> Failure:
    """Return the final failure of an idempotent write, which is no refusal if a try is unknown."""
    if not (_is_idempotent_write(frame) and is_refusal(failure.error_class, failure.code)):
        return failure
    if failure.code in PARTIAL_CODES or _rules_out_earlier_try(frame, failure, sent=sent):
        return failure
    # A lost owner cannot have sent a request that depends on a result of this attempt.
    is_restarted = run.process.definition.options.failover == "restart"
    was_possible = run.taken_over_at_ms > 0 and (is_restarted or not frame.needs)
    is_unknown = frame.may_be_done or (was_possible and _is_deduplicated(frame))
    return _as_unknown(failure) if is_unknown else failure


def _rules_out_earlier_try(frame: Effects, failure: Failure, *, sent: bool) -> bool:
    """Return whether the values themselves were refused, which no earlier try can have caused."""
    node = frame.node
    if failure.error_class is not ErrorClass.DATA:
        return False
    # A database looks up the effect key in the transaction of the write.
    is_repeatable = node.relies_on_effect_key or node.component.effect is not Effect.ONCE
    return not sent or (is_repeatable and not node.is_over_http)


def _is_idempotent_write(frame: Effects) -> bool:
    # The cluster answers a repeated request to its own state with the first reply.
    return frame.node.effect is Effect.IDEMPOTENT and not frame.node.spec.inside


def _is_deduplicated(frame: Effects) -> bool:
    """Return whether a repeat is harmless only because the target recognises it."""
    return frame.node.relies_on_effect_key or frame.node.component.effect is Effect.ONCE


def _is_conflict(failure: Failure) -> bool:
    if failure.code in PARTIAL_CODES or not is_refusal(failure.error_class, failure.code):
        return False
    status = decode_response(failure.response).get("status") if failure.response else None
    return status == _CONFLICT or failure.code == f"http_{_CONFLICT}"


def _as_unknown(failure: Failure) -> Failure:
    unknown = ErrorClass.TRANSIENT_UNKNOWN
    # An error without its own code uses its class as the code.
    code = unknown.value if failure.code == failure.error_class.value else failure.code
    return replace(failure, error_class=unknown, code=code, message=failure.message + _NOTE)


_SENDS_OF_REPLACED_VERSION: Final = 2
"""A single failure may be a timeout that only coincides with a deployment."""


def on_failed(run: Run, frame: Effects) -> None:
    """Count a request that has failed with an unknown outcome. A crash does not count."""
    earlier = frame.unclear_sends or UnclearSends()
    # Any error may pass, even HTTP 500, so each gets the time that an outage would.
    until_ms = earlier.outage_until_ms or outages.limit_ms(run)
    if frame.record_waits:
        # Otherwise the runs that wait for one failing record would each take the whole time.
        outage_wait_ms = run.process.definition.options.outage_wait_ms
        until_ms = min(until_ms, (frame.started_at_ms or run.now_ms) + outage_wait_ms)
    is_late = run.now_ms >= until_ms
    frame.unclear_sends = UnclearSends(earlier.sends + 1, earlier.tries + is_late, until_ms)


def final_failure(run: Run, frame: Effects) -> Failure | None:
    """Return the error with which a request that had no effect fails, or None to send it again."""
    unclear, failed = frame.unclear_sends, frame.failed
    if unclear is None or failed is None or frame.pages is not None or frame.sequence.dropped:
        return None
    # A step's `retry` may raise the limit. A low one must not make `verify` pointless.
    allowed = max(run.limits.retry_default_max, frame.node.retry.max_ if frame.node.retry else 1)
    # The new version may have the correction, and cannot send a record whose key this run holds.
    gives_way = run.facts.is_replaced and unclear.sends >= _SENDS_OF_REPLACED_VERSION
    if unclear.tries <= allowed and not gives_way:
        return None
    message = f"{failed.message} (sent {unclear.sends} times, and `verify` found no effect)"
    if gives_way:
        message += "; a later run or `molecule repair` sends it with the active version"
    return replace(failed, error_class=ErrorClass.TRANSIENT_DEFINITE, message=message)
