"""Build the answers of `molecule why`: why an execution is in its current state.

Each answer cites the log entry that it is based on. The module is pure: it takes the execution's
API view, its timeline and the replicated state.

Invariant: an answer based on committed decisions is the same on every voter and after every
restart. Any other answer is marked as an observation at the current index.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any, Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model import instants
from molecule.model.encoding.delayed_requests import DelayedRequest
from molecule.model.records.field_counts import ABSENT_IN_TIMELINE
from molecule.model.records.record_keys import DIFFERS_IN_TIMELINE
from molecule.model.runtime import scheduling_reasons
from molecule.model.runtime.execution_states import BETWEEN_STEPS, PARKED, TERMINAL, WaitReason
from molecule.model.runtime.failures import failure_codes
from molecule.scheduler.explanations import operator_advice, time_breakdown, wait_causes
from molecule.scheduler.explanations.time_breakdown import TimelineEvent
from molecule.scheduler.explanations.wait_causes import Cause, DecisionRef
from molecule.scheduler.slow_start import SlowStart

_MEMORY_ADVICE: Final = (
    ". Raise own_worker_memory_bytes_max, then release the execution to resume it"
)
_WAITS_BETWEEN_STEPS: Final = frozenset(WaitReason) - {WaitReason.RETRY}
"""Wait reasons that end an attempt between two steps, so that the next attempt repeats nothing."""
_LEAVING: Final = ("pending", "waiting", "held", "quarantined", "in_doubt", "ended")
_PHASE_TEXTS: Final = {
    time_breakdown.QUEUED: "pending, waiting for a node",
    time_breakdown.RUNNING: "assigned to a node",
    time_breakdown.WAITING: "waiting, without using a worker slot",
    time_breakdown.PARKED: "parked, waiting for an operator or a rule",
}
_CHANGING_FACTS: Final = frozenset({"deadline_at_ms", "answer_not_before_ms"})
_REJECTIONS_LISTED_MAX: Final = 10


@dataclass(frozen=True, slots=True)
class Answer:
    """One answer to `molecule why`.

    If `decided` is true, the log entry at `index` made the decision. Otherwise the answer describes
    the state at that index.
    """

    question: str
    text: str
    index: int
    at_ms: int
    decided: bool = True
    facts: Mapping[str, Any] = field(default_factory=dict)


def explain(
    view: Mapping[str, Any],
    events: Sequence[TimelineEvent],
    state: ClusterState,
    *,
    blockers: Mapping[str, DecisionRef],
    delayed: Sequence[DelayedRequest] = (),
    leader: str = "",
    slow_start: SlowStart | None = None,
) -> dict[str, Any]:
    """Return all `molecule why` answers for an execution as JSON-compatible data.

    `blockers` maps each execution that holds this one's concurrency key to the logged decision that
    explains why it does. `leader` is the leader known to this voter, or an empty string.
    `delayed` holds the requests that were waiting to be sent at the last checkpoint.
    """
    answers: list[Answer] = [
        *_explain_no_leader(view, state, leader),
        *_explain_acceptance(events),
        *_explain_pending(view, events, state, blockers, slow_start),
        *_explain_assignment(view, events, state),
        *_explain_moves(events, state),
        *_explain_repeats(events),
        *_explain_wait(view, events, state),
        *_explain_delays(view, delayed, state),
        *_explain_parked(view, events),
        *_explain_completion(view, events),
        *_explain_duration(events, state),
    ]
    return {
        "execution": view["id"],
        "state": view["state"],
        "index": state.index,
        "incomplete": _describe_gaps(events),
        "answers": [asdict(answer) for answer in answers],
    }


def _describe_gaps(events: Sequence[TimelineEvent]) -> str:
    """Describe which part of the timeline is missing, or return an empty string."""
    if not events or events[0]["kind"] != "accepted":
        return "the start of the timeline was purged, so earlier decisions cannot be shown"
    if any(event["kind"] == "truncated" for event in events):
        return "the timeline reached its size limit, so later decisions were not recorded"
    return ""


def _event_answer(event: TimelineEvent, question: str, text: str, **facts: Any) -> Answer:
    return Answer(question, text, event["index"], event["at_ms"], facts=facts)


def _explain_acceptance(events: Sequence[TimelineEvent]) -> Iterator[Answer]:
    if not events or events[0]["kind"] != "accepted":
        return
    first = events[0]
    actor, hint = first["facts"].get("actor", ""), first["facts"].get("hint", "")
    text = f"accepted from {actor}" if actor else "accepted"
    if hint and hint not in ("valid", "no_hint", "in_group"):
        text += f"; not started immediately: {scheduling_reasons.explain(hint)}"
    yield _event_answer(first, "accepted", text, actor=actor, hint=hint)


def _explain_pending(
    view: Mapping[str, Any],
    events: Sequence[TimelineEvent],
    state: ClusterState,
    blockers: Mapping[str, DecisionRef],
    slow_start: SlowStart | None,
) -> Iterator[Answer]:
    if view["state"] != "PENDING":
        return
    since = time_breakdown.last_event(events, "pending", "accepted")
    if since is not None and since["kind"] == "pending":
        reason = since["facts"].get("reason", "")
        yield _event_answer(
            since, "pending", f"pending again: {scheduling_reasons.explain(reason)}", reason=reason
        )
    for cause in wait_causes.pending_causes(
        state, view["id"], blockers=blockers, slow_start=slow_start
    ):
        yield _cause_answer(state, "pending", cause)


def _cause_answer(state: ClusterState, question: str, cause: Cause) -> Answer:
    """Convert a cause into an answer that cites either its decision or the current index."""
    if cause.index:
        return Answer(question, cause.text, cause.index, cause.at_ms, facts=cause.facts)
    return Answer(
        question, cause.text, state.index, state.time_ms, decided=False, facts=cause.facts
    )


def _explain_no_leader(
    view: Mapping[str, Any], state: ClusterState, leader: str
) -> Iterator[Answer]:
    if leader or view["state"] in TERMINAL:
        return
    text = (
        "this voter knows of no leader. Without a majority, nothing can be accepted, "
        "started, moved or finished, and these answers reflect this log entry or earlier "
        "ones"
    )
    facts = {"reason": "no_leader", "epoch": state.epoch}
    yield Answer("no_leader", text, state.index, state.time_ms, decided=False, facts=facts)


def _explain_assignment(
    view: Mapping[str, Any], events: Sequence[TimelineEvent], state: ClusterState
) -> Iterator[Answer]:
    event = time_breakdown.last_event(events, "assigned")
    if event is None:
        return
    facts = event["facts"]
    others = [
        f"{other['node']}: {scheduling_reasons.explain(other['reason'])}"
        for other in facts.get("not_chosen", ())
    ]
    verb = "is assigned to" if view["state"] == "ASSIGNED" else "was last assigned to"
    reason = facts.get("reason", "")
    text = (
        f"{verb} {event['node']} (attempt {event['attempt']}): {scheduling_reasons.explain(reason)}"
    )
    if others:
        text += f". Not chosen: {'; '.join(others)}"
    yield _event_answer(
        event,
        "here",
        text,
        node=event["node"],
        token=event["token"],
        attempt=event["attempt"],
        reason=reason,
        not_chosen=list(facts.get("not_chosen", ())),
    )
    node = state.nodes.get(event["node"])
    if view["state"] == "ASSIGNED" and node is not None and node.is_draining:
        drain = wait_causes.drain_cause(node)
        text = (
            f"{drain.text}: the execution continues there until it can stop safely, then "
            "moves to another node"
        )
        yield Answer("here", text, drain.index, drain.at_ms, facts=drain.facts)


def _explain_moves(events: Sequence[TimelineEvent], state: ClusterState) -> Iterator[Answer]:
    """Yield an answer, with evidence, for each time the execution was taken from its owner."""
    died: TimelineEvent | None = None
    reported_tokens: set[int] = set()
    losses_by_entry = {(loss.index, loss.node): loss for loss in state.losses.values()}
    for event in events:
        if event["kind"] == "worker_died":
            died = event
        reason = event["facts"].get("reason", "")
        if event["kind"] not in _LEAVING or not reason:
            continue
        is_handed_back = reason in ("drained", "handed_back", scheduling_reasons.REROUTED)
        if reason not in scheduling_reasons.OWNER_LOST and not is_handed_back:
            continue
        # Report each fencing token once. The same reason appears again in the next state's event,
        # and when an in-doubt effect is resolved.
        if event["token"] in reported_tokens:
            continue
        reported_tokens.add(event["token"])
        cause = scheduling_reasons.explain(reason)
        text = f"moved off {event['node']} (fencing token {event['token']}): {cause}"
        evidence: dict[str, Any] = {}
        loss = losses_by_entry.get((event["index"], event["node"]))
        if reason == "worker_died" and died is not None and died["index"] == event["index"]:
            text += f": {_describe_death(died['facts'])}"
            evidence["death"] = dict(died["facts"])
        elif reason == scheduling_reasons.UNREACHABLE:
            # The report's evidence changes if the node is declared lost later.
            if report := _report_of_early_move(state, event):
                text += f"; failover report {report}"
                evidence = {"postmortem": report}
        elif reason in scheduling_reasons.OWNER_LOST and loss is not None:
            detail = loss.evidence or (f"{loss.silent_for_ms} ms" if loss.silent_for_ms else "")
            text += f" ({detail})" if detail else ""
            text += f"; failover report {loss.id}"
            evidence = {
                "postmortem": loss.id,
                "evidence": loss.evidence,
                "silent_for_ms": loss.silent_for_ms,
            }
        yield _event_answer(
            event,
            "moved",
            text,
            node=event["node"],
            token=event["token"],
            attempt=event["attempt"],
            reason=reason,
            **evidence,
        )


def _report_of_early_move(state: ClusterState, event: TimelineEvent) -> str:
    """Return the id of the report that lists this move off an unreachable node, if any."""
    for loss in state.losses.values():
        indexes = (moved.early_index for moved in loss.executions.values())
        if loss.node == event["node"] and event["index"] in indexes:
            return loss.id
    return ""


def _explain_repeats(events: Sequence[TimelineEvent]) -> Iterator[Answer]:
    """Yield answers about steps that may have been repeated, and rejected stale commands."""
    sequence, resumed, stopped_between_steps = 0, None, False
    for event in events:
        if event["kind"] == "checkpoint":
            sequence = event["facts"]["sequence"]
        elif event["kind"] == "waiting":
            stopped_between_steps = event["facts"].get("reason") in _WAITS_BETWEEN_STEPS
        elif event["kind"] == "assigned":
            resumed = event if event["attempt"] > 1 and not stopped_between_steps else None
            stopped_between_steps = False
        elif event["kind"] == "step" and resumed is not None:
            step = event["facts"]["step"]
            text = (
                f"attempt {resumed['attempt']} resumed after checkpoint {sequence} at "
                f"step {step}, which the previous attempt may have started"
            )
            facts = {"attempt": resumed["attempt"], "step": step, "sequence": sequence}
            yield _event_answer(resumed, "repeated", text, **facts)
            resumed = None
    refused = [event for event in events if event["kind"] == "refused"]
    for event in refused[:_REJECTIONS_LISTED_MAX]:
        command, token = event["facts"].get("word", ""), event["facts"].get("said_token", 0)
        text = (
            f"worker command {command} with fencing token {token} was rejected: "
            f"{scheduling_reasons.explain('stale_token')}"
        )
        yield _event_answer(event, "refused", text, word=command, token=token)


def _explain_wait(
    view: Mapping[str, Any], events: Sequence[TimelineEvent], state: ClusterState
) -> Iterator[Answer]:
    event = time_breakdown.last_event(events, "waiting")
    if view["state"] != "WAITING" or event is None:
        return
    facts = event["facts"]
    reason, until_ms = facts.get("reason", ""), facts.get("until_ms", 0)
    text = f"waiting: {scheduling_reasons.explain_wait(reason)}"
    if facts.get("signals"):
        text += f" ({', '.join(facts['signals'])})"
    if facts.get("connection"):
        text += f" (connection {facts['connection']})"
    if until_ms:
        text += f", until {instants.format_utc(until_ms)} at the latest"
    doubts = view.get("doubts", ())
    if doubts:
        text += (
            "; a request from the previous owner may still be in flight, so its effect "
            "cannot be verified or resolved until its deadline and the lease have passed"
        )
    effects = [doubt["effect_key"] for doubt in doubts]
    yield _event_answer(event, "waiting", text, reason=reason, until_ms=until_ms, effects=effects)
    for cause in (
        *wait_causes.gate_causes(state, view["id"]),
        *wait_causes.child_causes(state, view["id"]),
    ):
        yield _cause_answer(state, "waiting", cause)


def _explain_delays(
    view: Mapping[str, Any], delayed: Sequence[DelayedRequest], state: ClusterState
) -> Iterator[Answer]:
    in_doubt = {doubt["step"] for doubt in view.get("doubts", ())}
    for request in delayed:
        text = operator_advice.describe_delay(request, is_in_doubt=request.step in in_doubt)
        yield _cause_answer(state, "request", Cause(text, facts=asdict(request)))


def _explain_parked(view: Mapping[str, Any], events: Sequence[TimelineEvent]) -> Iterator[Answer]:
    if view["state"] not in PARKED:
        return
    event = time_breakdown.last_event(events, view["state"].lower())
    if event is not None:
        facts = dict(event["facts"])
        yield _event_answer(event, "parked", _parked_text(view, facts), **facts)
    intents = {event["facts"]["effect"]: event for event in events if event["kind"] == "intent"}
    for doubt in view.get("doubts", ()):
        text = (
            f"in doubt: step {doubt['step']} may have sent document {doubt['document'] or '-'} to "
            f"{doubt['target'] or 'its target'} after the intent was committed"
        )
        # Omit the times from which the effect can be resolved. They are not part of the
        # decision, and they change when a leader adjusts the cluster time.
        facts = {name: fact for name, fact in doubt.items() if name not in _CHANGING_FACTS}
        facts.pop("record", None)  # A business key has other permissions than these facts.
        if view["state"] == "IN_DOUBT":
            text += "; check the target, then resolve the effect"
            facts["commands"] = operator_advice.resolve_commands(view["id"], doubt)
        # A full timeline may lack the intent, and the operator still needs the commands.
        source = intents.get(doubt["effect_key"]) or event or (events[-1] if events else None)
        if source is not None:
            yield _event_answer(source, "parked", text, **facts)


def _describe_death(facts: Mapping[str, Any]) -> str:
    """Describe how a worker died. Being killed does not imply that it ran out of memory."""
    evidence = str(facts.get("evidence") or facts.get("cause"))
    if facts.get("cause") != "memory":
        return evidence
    megabytes = int(facts.get("memory_bytes") or 0) // 1_000_000
    return f"out of memory while using {megabytes:,} MB; {evidence}"


def _describe_location(step: str) -> str:
    """Describe where in the process a worker died, as reported by its node."""
    return step if step == BETWEEN_STEPS else f"in step {step}"


def _parked_text(view: Mapping[str, Any], facts: Mapping[str, Any]) -> str:
    match view["state"]:
        case "QUARANTINED":
            return (
                f"quarantined: {facts.get('crashes')} dedicated workers died while "
                f"running it, the last {_describe_location(str(facts.get('step')))} on "
                f"{facts.get('node')} "
                f"({_describe_death(facts)})"
                f"{_MEMORY_ADVICE if facts.get('cause') == 'memory' else ''}"
            )
        case "HELD" if facts["reason"] in ("restored", scheduling_reasons.DOCUMENTS_MISSING):
            return f"held: {scheduling_reasons.explain(facts['reason'])}"
        case "HELD":
            cause = scheduling_reasons.explain(facts["reason"])
            return f"held until {facts.get('node')} is back, because {cause}"
        case "COMPENSATION_FAILED":
            error = facts.get("error") or facts.get("error_code")
            return f"compensation failed at step {facts.get('step')} ({error})"
        case "IN_DOUBT":
            count = facts.get("effects")
            subject = "effect is" if count == 1 else "effects are"
            text = f"in doubt: {count} {subject} waiting to be resolved by an operator"
            reason = failure_codes.reason_for_doubt(facts.get("error_code", ""))
            return f"{text}, because {reason}" if reason else text
    return scheduling_reasons.explain(facts.get("reason", ""))


def _explain_completion(
    view: Mapping[str, Any], events: Sequence[TimelineEvent]
) -> Iterator[Answer]:
    if view["state"] not in TERMINAL:
        return
    event = time_breakdown.last_event(events, "ended")
    if event is None:
        return
    facts = event["facts"]
    text = f"{view['state'].lower()}"
    if view["state"] == "COMPLETED" and (caught := view.get("caught_errors")):
        facts = {**facts, "caught_errors": caught}
        text += f" with {caught} caught error{'s' * (caught != 1)}"
    request = time_breakdown.last_event(events, "cancel", "given_up", "replaced")
    # An execution that compensates first finishes in a later entry than its cancellation.
    is_cancelled = (
        view["state"] == "CANCELLED" and request is not None and request["kind"] == "cancel"
    )
    if request is not None and (is_cancelled or request["index"] == event["index"]):
        by = request["facts"].get("actor") or request["facts"].get("by")
        text += f" by {by}" if by else ""
    if facts.get("reason"):
        text += f": {scheduling_reasons.explain_end(facts['reason'], facts.get('error_code'))}"
    if facts.get("step"):
        text += f", in step {facts['step']}"
    if facts.get("error") or facts.get("error_code"):
        text += f" ({' '.join(filter(None, (facts.get('error_code'), facts.get('error'))))})"
    has_warning = view.get("missing_fields") or view.get("source_warnings")
    if has_warning and facts.get("error_code") != "missing_field":
        warnings = "".join(f"; warning: {one}" for one in view.get("source_warnings", ()))
        text += warnings or f"; the input had no {', '.join(view['missing_fields'])}"
    steps = [one["facts"] for one in events if one["kind"] == "step"]
    lacking = (one for one in steps if ABSENT_IN_TIMELINE in one.get("detail", ""))
    if not has_warning and (step := next(lacking, None)):
        text += (
            f"; warning: step {step['step']} read a field that its input lacks: "
            f"`molecule execution timeline {view['id']}`"
        )
    if step := next((one for one in steps if DIFFERS_IN_TIMELINE in one.get("detail", "")), None):
        facts = {**facts, "detail": step["detail"]}
        text += (
            f"; warning: step {step['step']} left out a request that differs from the one that "
            f"was sent for its record: `molecule execution timeline {view['id']}`"
        )
    if view.get("repaired"):
        successor = view.get("repaired_by")
        text += f"; repaired by {successor}" if successor else "; the failure is closed"
    if view.get("dead_letters"):
        count = view["dead_letters"]
        text += f"; {count} dead letter{'s' * (count != 1)}: "
        text += f"`molecule deadletter list --execution {view['id']}`"
    yield _event_answer(
        event, "ended", text, **{name: value for name, value in facts.items() if value}
    )


def _explain_duration(events: Sequence[TimelineEvent], state: ClusterState) -> Iterator[Answer]:
    """Yield where the time was spent. For a finished execution, the answer never changes."""
    end = time_breakdown.last_event(events, "ended")
    breakdown = time_breakdown.compute_breakdown(
        events, until_ms=end["at_ms"] if end is not None else state.time_ms
    )
    phase = breakdown.largest_phase()
    if not phase:
        return
    spent, event = breakdown.longest[phase]
    text = f"for {breakdown.phases[phase]} of {breakdown.total_ms} ms it was {_PHASE_TEXTS[phase]}"
    if phase == time_breakdown.RUNNING and breakdown.slowest is not None:
        slowest = breakdown.slowest["facts"]
        text += (
            f"; its slowest step was {slowest['step']}, which took "
            f"{slowest['duration_us'] // 1000} ms"
        )
    elif spent < breakdown.phases[phase]:
        text += f"; the longest single period was {spent} ms"
    slowest_step = breakdown.slowest["facts"]["step"] if breakdown.slowest is not None else ""
    yield Answer(
        "slow",
        text,
        event["index"] if end is not None else state.index,
        event["at_ms"],
        decided=end is not None,
        facts={
            "part": phase,
            "since_index": event["index"],
            **{f"{name}_ms": ms for name, ms in sorted(breakdown.phases.items())},
            "total_ms": breakdown.total_ms,
            "steps_ms": breakdown.steps_ms,
            "retries": breakdown.retries,
            "slowest_step": slowest_step,
        },
    )
