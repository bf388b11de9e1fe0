"""Build the answers of `molecule why`: why an execution is in its current state.

Each answer cites the log entry that it is based on. The module is pure: it takes the execution's
API view, its timeline and the replicated state.

Invariant: an answer based on committed decisions is the same on every voter and after every
restart. Any other answer is marked as an observation at the current index.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any, Final

from molecule.cluster.state import ClusterState
from molecule.model import instants, reasons
from molecule.model.execution import BETWEEN_STEPS, PARKED, TERMINAL, WaitReason
from molecule.scheduler import accounting, standing
from molecule.scheduler.accounting import Line
from molecule.scheduler.slow_start import SlowStart
from molecule.scheduler.standing import Cause, Decided

_MORE_MEMORY: Final = ". Raise own_worker_memory_bytes_max, then release the execution to resume it"
_RESTS: Final = frozenset(WaitReason) - {WaitReason.RETRY}
"""Wait reasons that end an attempt between two steps, so that the next attempt repeats nothing."""
_LEAVING: Final = ("pending", "waiting", "held", "quarantined", "in_doubt", "ended")
_PARTS: Final = {
    accounting.QUEUED: "pending, waiting for a node",
    accounting.RUNNING: "assigned to a node",
    accounting.WAITING: "waiting, without using a worker slot",
    accounting.PARKED: "parked, waiting for an operator or a rule",
}
_MOVING: Final = frozenset({"deadline_at_ms", "answer_not_before_ms"})
_REFUSED_TOLD: Final = 10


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
    lines: Sequence[Line],
    state: ClusterState,
    *,
    blockers: Mapping[str, Decided],
    leader: str = "",
    slow_start: SlowStart | None = None,
) -> dict[str, Any]:
    """Return all answers for an execution as JSON-compatible data.

    `blockers` maps each execution that holds its concurrency key to the decision behind that.
    `leader` is the leader known to this voter, or an empty string.
    """
    answers: list[Answer] = [
        *_leaderless(view, state, leader),
        *_accepted(lines),
        *_pending(view, lines, state, blockers, slow_start),
        *_here(view, lines, state),
        *_moves(lines, state),
        *_repeats(lines),
        *_waits(view, lines, state),
        *_parked(view, lines),
        *_ended(view, lines),
        *_slow(lines, state),
    ]
    return {
        "execution": view["id"],
        "state": view["state"],
        "index": state.index,
        "incomplete": _incomplete(lines),
        "answers": [asdict(answer) for answer in answers],
    }


def _incomplete(lines: Sequence[Line]) -> str:
    """Describe which part of the timeline is missing, or return an empty string."""
    if not lines or lines[0]["kind"] != "accepted":
        return "the start of the timeline was purged, so earlier decisions cannot be shown"
    if any(line["kind"] == "truncated" for line in lines):
        return "the timeline reached its size limit, so later decisions were not recorded"
    return ""


def _of(line: Line, question: str, text: str, **facts: Any) -> Answer:
    return Answer(question, text, line["index"], line["at_ms"], facts=facts)


def _accepted(lines: Sequence[Line]) -> Iterator[Answer]:
    if not lines or lines[0]["kind"] != "accepted":
        return
    first = lines[0]
    actor, hint = first["facts"].get("actor", ""), first["facts"].get("hint", "")
    text = f"accepted from {actor}" if actor else "accepted"
    if hint and hint not in ("valid", "no_hint"):
        text += f"; not started immediately: {reasons.told(hint)}"
    yield _of(first, "accepted", text, actor=actor, hint=hint)


def _pending(
    view: Mapping[str, Any],
    lines: Sequence[Line],
    state: ClusterState,
    blockers: Mapping[str, Decided],
    slow_start: SlowStart | None,
) -> Iterator[Answer]:
    if view["state"] != "PENDING":
        return
    since = accounting.last(lines, "pending", "accepted")
    if since is not None and since["kind"] == "pending":
        reason = since["facts"].get("reason", "")
        yield _of(since, "pending", f"pending again: {reasons.told(reason)}", reason=reason)
    for cause in standing.causes(state, view["id"], blockers=blockers, slow_start=slow_start):
        yield _stands(state, "pending", cause)


def _stands(state: ClusterState, question: str, cause: Cause) -> Answer:
    """Convert a cause into an answer that cites either its decision or the current index."""
    if cause.index:
        return Answer(question, cause.text, cause.index, cause.at_ms, facts=cause.facts)
    return Answer(
        question, cause.text, state.index, state.time_ms, decided=False, facts=cause.facts
    )


def _leaderless(view: Mapping[str, Any], state: ClusterState, leader: str) -> Iterator[Answer]:
    if leader or view["state"] in TERMINAL:
        return
    text = (
        "this voter knows of no leader. Without a majority, nothing can be accepted, "
        "started, moved or finished, and these answers reflect this log entry or earlier "
        "ones"
    )
    facts = {"reason": "no_leader", "epoch": state.epoch}
    yield Answer("no_leader", text, state.index, state.time_ms, decided=False, facts=facts)


def _here(view: Mapping[str, Any], lines: Sequence[Line], state: ClusterState) -> Iterator[Answer]:
    line = accounting.last(lines, "assigned")
    if line is None:
        return
    facts = line["facts"]
    others = [
        f"{other['node']}: {reasons.told(other['reason'])}" for other in facts.get("not_chosen", ())
    ]
    verb = "is assigned to" if view["state"] == "ASSIGNED" else "was last assigned to"
    reason = facts.get("reason", "")
    text = f"{verb} {line['node']} (attempt {line['attempt']}): {reasons.told(reason)}"
    if others:
        text += f". Not chosen: {'; '.join(others)}"
    yield _of(
        line,
        "here",
        text,
        node=line["node"],
        token=line["token"],
        attempt=line["attempt"],
        reason=reason,
        not_chosen=list(facts.get("not_chosen", ())),
    )
    node = state.nodes.get(line["node"])
    if view["state"] == "ASSIGNED" and node is not None and node.is_draining:
        drain = standing.drain_of(node)
        text = (
            f"{drain.text}: the execution continues there until it can stop safely, then "
            "moves to another node"
        )
        yield Answer("here", text, drain.index, drain.at_ms, facts=drain.facts)


def _moves(lines: Sequence[Line], state: ClusterState) -> Iterator[Answer]:
    """Yield an answer, with evidence, for each time the execution was taken from its owner."""
    died: Line | None = None
    told: set[int] = set()
    by_place = {(loss.index, loss.node): loss for loss in state.losses.values()}
    for line in lines:
        if line["kind"] == "worker_died":
            died = line
        reason = line["facts"].get("reason", "")
        if line["kind"] not in _LEAVING or not reason:
            continue
        if reason not in reasons.OWNER_LOST and reason not in ("drained", "handed_back"):
            continue
        # Report each fencing token once. The same reason appears again in the next state's event,
        # and when an in-doubt effect is resolved.
        if line["token"] in told:
            continue
        told.add(line["token"])
        text = f"moved off {line['node']} (fencing token {line['token']}): {reasons.told(reason)}"
        evidence: dict[str, Any] = {}
        loss = by_place.get((line["index"], line["node"]))
        if reason == "worker_died" and died is not None and died["index"] == line["index"]:
            text += f": {_death(died['facts'])}"
            evidence["death"] = dict(died["facts"])
        elif reason in reasons.OWNER_LOST and loss is not None:
            known_by = loss.evidence or (f"{loss.silent_for_ms} ms" if loss.silent_for_ms else "")
            text += f" ({known_by})" if known_by else ""
            text += f"; failover report {loss.id}"
            evidence = {
                "postmortem": loss.id,
                "evidence": loss.evidence,
                "silent_for_ms": loss.silent_for_ms,
            }
        yield _of(
            line,
            "moved",
            text,
            node=line["node"],
            token=line["token"],
            attempt=line["attempt"],
            reason=reason,
            **evidence,
        )


def _repeats(lines: Sequence[Line]) -> Iterator[Answer]:
    """Yield answers about steps that may have been repeated, and rejected stale commands."""
    sequence, resumed, rested = 0, None, False
    for line in lines:
        if line["kind"] == "checkpoint":
            sequence = line["facts"]["sequence"]
        elif line["kind"] == "waiting":
            rested = line["facts"].get("reason") in _RESTS
        elif line["kind"] == "assigned":
            resumed = line if line["attempt"] > 1 and not rested else None
            rested = False
        elif line["kind"] == "step" and resumed is not None:
            step = line["facts"]["step"]
            text = (
                f"attempt {resumed['attempt']} resumed after checkpoint {sequence} at "
                f"step {step}, which the previous attempt may have started"
            )
            facts = {"attempt": resumed["attempt"], "step": step, "sequence": sequence}
            yield _of(resumed, "repeated", text, **facts)
            resumed = None
    refused = [line for line in lines if line["kind"] == "refused"]
    for line in refused[:_REFUSED_TOLD]:
        word, token = line["facts"].get("word", ""), line["facts"].get("said_token", 0)
        text = (
            f"worker command {word} with fencing token {token} was rejected: "
            f"{reasons.told('stale_token')}"
        )
        yield _of(line, "refused", text, word=word, token=token)


def _waits(view: Mapping[str, Any], lines: Sequence[Line], state: ClusterState) -> Iterator[Answer]:
    line = accounting.last(lines, "waiting")
    if view["state"] != "WAITING" or line is None:
        return
    facts = line["facts"]
    reason, until_ms = facts.get("reason", ""), facts.get("until_ms", 0)
    text = f"waiting: {reasons.awaited(reason)}"
    if facts.get("signals"):
        text += f" ({', '.join(facts['signals'])})"
    if facts.get("connection"):
        text += f" (connection {facts['connection']})"
    if until_ms:
        text += f", until {instants.shown(until_ms)} at the latest"
    doubts = view.get("doubts", ())
    if doubts:
        text += (
            "; a request from the previous owner may still be in flight, so its effect "
            "cannot be verified or resolved until its deadline and the lease have passed"
        )
    effects = [doubt["effect_key"] for doubt in doubts]
    yield _of(line, "waiting", text, reason=reason, until_ms=until_ms, effects=effects)
    for cause in (*standing.gate(state, view["id"]), *standing.rounds(state, view["id"])):
        yield _stands(state, "waiting", cause)


def _parked(view: Mapping[str, Any], lines: Sequence[Line]) -> Iterator[Answer]:
    if view["state"] not in PARKED:
        return
    line = accounting.last(lines, view["state"].lower())
    if line is not None:
        facts = dict(line["facts"])
        yield _of(line, "parked", _parked_text(view, facts), **facts)
    intents = {line["facts"]["effect"]: line for line in lines if line["kind"] == "intent"}
    for doubt in view.get("doubts", ()):
        begun = intents.get(doubt["effect_key"])
        text = (
            f"in doubt: step {doubt['step']} may have sent document {doubt['document'] or '-'} to "
            f"{doubt['target'] or 'its target'} after the intent was committed"
        )
        if begun is not None:
            # Omit the times from which the effect can be resolved. They are not part of the
            # decision, and they change when a leader adjusts the cluster time.
            facts = {name: fact for name, fact in doubt.items() if name not in _MOVING}
            yield _of(begun, "parked", text, **facts)


def _death(facts: Mapping[str, Any]) -> str:
    """Describe how a worker died. Being killed does not imply that it ran out of memory."""
    told = str(facts.get("evidence") or facts.get("cause"))
    if facts.get("cause") != "memory":
        return told
    return (
        f"out of memory while using {int(facts.get('memory_bytes') or 0) // 1_000_000:,} MB; {told}"
    )


def _place(step: str) -> str:
    """Describe where in the process a worker died, as reported by its node."""
    return step if step == BETWEEN_STEPS else f"in step {step}"


def _parked_text(view: Mapping[str, Any], facts: Mapping[str, Any]) -> str:
    match view["state"]:
        case "QUARANTINED":
            return (
                f"quarantined: {facts.get('crashes')} dedicated workers died while "
                f"running it, the last {_place(str(facts.get('step')))} on "
                f"{facts.get('node')} "
                f"({_death(facts)}){_MORE_MEMORY if facts.get('cause') == 'memory' else ''}"
            )
        case "HELD" if facts["reason"] == "restored":
            return f"held: {reasons.told(facts['reason'])}"
        case "HELD":
            return (
                f"held until {facts.get('node')} is back, because {reasons.told(facts['reason'])}"
            )
        case "COMPENSATION_FAILED":
            error = facts.get("error") or facts.get("error_code")
            return f"compensation failed at step {facts.get('step')} ({error})"
        case "IN_DOUBT":
            count = facts.get("effects")
            told = "effect is" if count == 1 else "effects are"
            return f"in doubt: {count} {told} waiting to be resolved by an operator"
    return reasons.told(facts.get("reason", ""))


def _ended(view: Mapping[str, Any], lines: Sequence[Line]) -> Iterator[Answer]:
    if view["state"] not in TERMINAL:
        return
    line = accounting.last(lines, "ended")
    if line is None:
        return
    facts = line["facts"]
    text = f"{view['state'].lower()}"
    said = accounting.last(lines, "cancel", "given_up", "replaced")
    # An execution that compensates first finishes in a later entry than its cancellation.
    is_cancelled = view["state"] == "CANCELLED" and said is not None and said["kind"] == "cancel"
    if said is not None and (is_cancelled or said["index"] == line["index"]):
        by = said["facts"].get("actor") or said["facts"].get("by")
        text += f" by {by}" if by else ""
    if facts.get("reason"):
        text += f": {reasons.told(facts['reason'])}"
    if facts.get("step"):
        text += f", in step {facts['step']}"
    if facts.get("error") or facts.get("error_code"):
        text += f" ({' '.join(filter(None, (facts.get('error_code'), facts.get('error'))))})"
    if view.get("dead_letters"):
        text += f"; {view['dead_letters']} documents failed and became dead letters: "
        text += f"`molecule deadletter list --execution {view['id']}`"
    yield _of(line, "ended", text, **{name: value for name, value in facts.items() if value})


def _slow(lines: Sequence[Line], state: ClusterState) -> Iterator[Answer]:
    """Yield where the time was spent. For a finished execution, the answer never changes."""
    end = accounting.last(lines, "ended")
    told = accounting.account(lines, until_ms=end["at_ms"] if end is not None else state.time_ms)
    part = told.largest()
    if not part:
        return
    spent, line = told.longest[part]
    text = f"for {told.parts[part]} of {told.total_ms} ms it was {_PARTS[part]}"
    if part == accounting.RUNNING and told.slowest is not None:
        slowest = told.slowest["facts"]
        text += (
            f"; its slowest step was {slowest['step']}, which took "
            f"{slowest['duration_us'] // 1000} ms"
        )
    elif spent < told.parts[part]:
        text += f"; the longest single period was {spent} ms"
    slowest_step = told.slowest["facts"]["step"] if told.slowest is not None else ""
    yield Answer(
        "slow",
        text,
        line["index"] if end is not None else state.index,
        line["at_ms"],
        decided=end is not None,
        facts={
            "part": part,
            "since_index": line["index"],
            **{f"{name}_ms": ms for name, ms in sorted(told.parts.items())},
            "total_ms": told.total_ms,
            "steps_ms": told.steps_ms,
            "retries": told.retries,
            "slowest_step": slowest_step,
        },
    )
