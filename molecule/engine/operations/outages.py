"""Decide for how long a request waits for an unreachable target (`options.outage_wait`).

The time counts per execution and connection, so a long list does not wait once for each document.
The worker decides which failures are outages; see `worker/attempts/outage_detection.py`.
"""

from itertools import islice
from typing import Final

from molecule.component.contract import Request
from molecule.definition.process.model import OnError, StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.flow import step_contexts
from molecule.engine.flow.failures import error_catching
from molecule.engine.operations import write_facts
from molecule.engine.protocol.events import RequestFailed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import LaterRequest
from molecule.engine.protocol.outage_waits import NO_LIMITS, OutageWait, WaitLimits
from molecule.engine.state.frames import Block, Compensation, Effects, is_in_loop_batch
from molecule.engine.state.run_state import Run
from molecule.model.document import count_documents
from molecule.model.effect import Blame, Effect
from molecule.model.runtime.execution_states import WaitReason

_AMBIGUOUS_MS: Final = 60_000
_THROTTLED_MS: Final = 300_000
_DOUBLINGS_MAX: Final = 4
_DELAY_STEP_MS: Final = 2_500
_DELAY_MS_MAX: Final = 20_000
_LATER_MAX: Final = 100
READ_AGAIN_MS: Final = 60_000
"""How long a failed read shows that a database is down, and not only read-only."""


def may_wait(run: Run, frame: Effects) -> bool:
    """Return whether an outage delays the current request instead of failing it."""
    if not (run.facts.waits_for_targets and frame.node.may_wait_for_target) or run.is_late:
        return False
    if not run.process.definition.options.outage_wait_ms:
        return False
    if frame.node.retry is not None and not frame.node.retry.outage_wait:
        return False
    until_ms = run.outage_limits.get(_connection(frame)) if run.outage_limits else None
    return until_ms is None or run.now_ms < until_ms


def wait_limits(run: Run, frame: Effects) -> WaitLimits:
    """Limit the wait of a request whose successors cannot show that the target works."""
    if frame.outage is None:
        return NO_LIMITS
    if _holds_back_list(frame):
        blamed = run.blamed_records.get(frame.node.path)
        # Each further record that fails makes an outage more likely. If the next one succeeded
        # instead, this list is known to have records that cause such errors.
        factor = 2 ** min(blamed or 0, _DOUBLINGS_MAX)
        ambiguous_ms = 0 if blamed == 0 else factor * _AMBIGUOUS_MS
        return WaitLimits(ambiguous_ms, factor * _THROTTLED_MS, is_for_list=True)
    options, trigger = run.process.definition.options, run.process.definition.trigger
    is_stream = trigger.consumes and not trigger.capabilities.is_schedule
    if is_stream or options.concurrency_by is not None or options.concurrency_limit:
        return WaitLimits(ambiguous_ms=_AMBIGUOUS_MS)
    return NO_LIMITS


def later_requests(run: Run, frame: Effects) -> tuple[LaterRequest, ...]:
    """Return the requests of the step's next documents that may overtake the ones before them.

    These are reads, and writes that unconditionally replace a record that no earlier one names.
    """
    node = frame.node
    is_plain = not (frame.batching or frame.joint or frame.pages or node.undo or node.members)
    if node.effect is Effect.ONCE or not is_plain or len(node.connections) != 1:
        return ()
    if frame.outage is None or not (frame.waits_for_target and _holds_back_list(frame)):
        return ()
    batching = run.process.definition.batching
    if run.held.repeats or batching.orders_writes or batching.sharing == "all":
        return ()
    if is_in_loop_batch(frame.sequence):
        return ()
    earlier: set[str] = set()
    later = []
    for at, item in enumerate(islice(frame.batch, _LATER_MAX)):
        if not isinstance(item.request, Request) or item.values is not None:
            continue
        if (record := _named_record(frame, item.request)) is None:
            break
        is_new = at > 0 and record not in earlier
        earlier.add(record)
        if is_new and not error_catching.has_failed_input(frame.sequence, item.document):
            key = step_contexts.effect_key(run, frame.sequence, node, item.document)
            if not isinstance(key, Failure) and key != frame.key:
                facts = write_facts.describe(run, frame, item.document)
                later.append(LaterRequest(item.request, key, facts))
    # One of these may arrive early, and the next owner would not know that.
    run.may_repeat |= bool(later and frame.outage.probes) and node.effect is not Effect.PURE
    return tuple(later)


def _named_record(frame: Effects, request: Request) -> str | None:
    """Return a name that differs between requests that are independent, or None if unknown."""
    node = frame.node
    if node.effect is Effect.PURE:
        return repr(request) if node.capabilities.reads_independently else None
    if node.writes.records is None or node.record_key is not None:
        return None
    match list(node.writes.records(request)):
        case [record] if record.fields is not None:
            return record.key
        case _:
            return None


def _holds_back_list(frame: Effects) -> bool:
    """Return whether other documents would continue if the current one failed."""
    sets_aside, has_others = False, frame.node.waits_out_outages or frame.removed > 0
    block: Block | None = frame
    while block is not None and not isinstance(block, Compensation):
        node, documents = block.node, block.sequence.documents
        sets_aside |= node.on_error is not OnError.FAIL and not node.handles_only_data
        has_others |= node.spec.per == "block:each" or count_documents(documents.items[:2]) > 1
        block = block.sequence.parent
    return sets_aside and has_others


def on_failed(run: Run, frame: Effects, event: RequestFailed) -> None:
    """Add a failure to the history of the current request."""
    if not frame.waits_for_target:
        return
    wait = frame.outage or OutageWait(run.now_ms)
    # A service that returns often answers with a gateway error at first. The time for which it was
    # certainly down must not count against the record.
    frame.outage = OutageWait(
        run.now_ms if event.is_confirmed else wait.since_ms,
        wait.probes + event.is_outage,
        event.login_pause or wait.login_pause,
        event.doubts_login,
    )


def on_given_up(run: Run, frame: Effects, failure: Failure) -> None:
    """Count a record that has failed although it was allowed to wait."""
    if frame.waits_for_target and failure.blame is Blame.RECORD:
        run.blamed_records[frame.node.path] = run.blamed_records.get(frame.node.path, 0) + 1


def delay_ms(frame: Effects) -> int:
    """Return the delay of a request that waits outside the breaker's queue.

    The delay is shorter than the breaker's next open period, so the request keeps its place.
    """
    earlier_probes = frame.outage.probes - 1 if frame.outage else 0
    return min(max(earlier_probes, 1) * _DELAY_STEP_MS, _DELAY_MS_MAX)


def start(run: Run, frame: Effects) -> None:
    """Set the time limit for the request's connection, unless it already has one."""
    if _connection(frame) not in run.outage_limits:
        run.outage_limits[_connection(frame)] = limit_ms(run)


def end(run: Run, frame: Effects) -> None:
    """Remove the time limit after a success, so that a later outage gets the full time."""
    if frame.outage is not None and frame.outage.probes:
        # This record has waited too, so the errors before it say nothing about the list's records.
        run.blamed_records.pop(frame.node.path, None)
    elif frame.node.path in run.blamed_records:
        run.blamed_records[frame.node.path] = 0
    frame.outage = None
    if run.outage_limits:
        run.outage_limits.pop(_connection(frame), None)


def wake_at_ms(run: Run, due_ms: int) -> int:
    """Return the earlier of `due_ms` and the limits of the waits at a breaker; 0 means never."""
    limits = (
        _breaker_limit_ms(run, frame)
        for frame in run.paused
        if isinstance(frame, Effects)
        and frame.waits_for_target
        and frame.held_by is WaitReason.BREAKER
    )
    return min(filter(None, (due_ms, *limits)), default=0)


def _breaker_limit_ms(run: Run, frame: Effects) -> int:
    until_ms = run.outage_limits.get(_connection(frame), 0)
    if not (until_ms and only_reads(run.process, frame.node)):
        return until_ms
    # A write to a replica may be all that keeps the breaker open, so a read also tries by itself.
    # The interval doubles, so that a backlog does not keep the workers busy.
    waited_ms = run.now_ms - (frame.started_at_ms or run.now_ms)
    return min(until_ms, run.now_ms + max(waited_ms, READ_AGAIN_MS))


def only_reads(process: RunnableProcess, node: StepNode) -> bool:
    """Return whether a step reads a database that its process is known not to write."""
    if node.effect is not Effect.PURE or (name := node.connection or "") not in process.connections:
        return False
    # A process that cannot mark the rows that it has handled would read and handle them again.
    return process.connections[name].connector.type == "sql" and not any(
        step.capabilities.calls_process
        or step.capabilities.starts_process
        or (name in step.connections and step.effect is not Effect.PURE)
        for step in process.definition.all_steps()
    )


def on_held(run: Run, frame: Effects, reason: WaitReason) -> None:
    """Limit the wait of a request that a circuit breaker holds back."""
    if reason is WaitReason.BREAKER and frame.waits_for_target:
        start(run, frame)


def limit_ms(run: Run) -> int:
    """Return when a wait for an outage that starts now must end."""
    definition = run.process.definition
    options, trigger = definition.options, definition.trigger
    until_ms = run.now_ms + options.outage_wait_ms
    if definition.sync_step is not None:
        return until_ms  # Its runs take turns, and waiting ones are merged.
    if trigger.capabilities.is_schedule and not options.overlap and options.concurrency_by is None:
        # Runs that piled up would resume concurrently, and each would load the same rows.
        for next_run in trigger.component.upcoming(run.now_ms, run.process.tables, 1):
            until_ms = min(until_ms, int(next_run.timestamp() * 1_000))
    return until_ms


def _connection(frame: Effects) -> str:
    return frame.node.narrowed_to(frame.request).connection or ""
