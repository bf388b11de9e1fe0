"""Decide whether an effect may happen for a record, and remember in the keyed store that it did.

Invariant: at most one effect holds a key, and a key is granted again only if its effect is known
not to have happened, was undone, has expired, or an operator asks for a repeat.
"""

from collections.abc import Sequence
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import child_executions
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution, Intent
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.model.naming import part_ids
from molecule.model.naming.ids import EffectKey, ExecutionId
from molecule.model.records.record_keys import DEFAULT_KEEP_MS, NOT_KEPT, Ending, Refusal, Verdict
from molecule.wire.v1 import commands_pb2 as wire
from molecule.wire.v1.state_pb2 import RecordEffect, RecordKeyRow
from molecule.wire.v1.write_log_pb2 import ImportedKey

SPACE: Final = "once/"
"""The start of the space of each environment."""
_NAMES: Final = "once-names"
"""Holds the steps that have inherited keys from each source."""
_FORMER_STEPS_MAX: Final = 8


class Record:
    """The stored row of one key, while a command works on it."""

    __slots__ = ("_space", "_state", "is_new", "name", "row")

    def __init__(self, state: ClusterState, environment: str, name: bytes) -> None:
        self._space = SPACE + environment
        stored = state.keyed.get(self._space, name)
        self._state, self.name, self.is_new = state, name, stored is None
        self.row = RecordKeyRow.FromString(stored or b"")

    @classmethod
    def find(cls, state: ClusterState, environment: str, digest: bytes, step: str) -> Record:
        """Return the row of a key, which is empty if the key is free."""
        return cls(state, environment, stored_name(state, digest, step))

    def is_held_by(self, execution: Execution, effect_key: str) -> bool:
        """Return whether this effect holds the key."""
        held = self.row.held
        return held.execution == execution.id and held.effect_key == effect_key

    def drop_lapsed_hold(self) -> None:
        """Count a held effect as uncertain if its execution can no longer report its outcome."""
        row, state = self.row, self._state
        if not row.HasField("held"):
            return
        if holder := state.executions.get(ExecutionId(row.held.execution)):
            intent = holder.intents.get(EffectKey(row.held.effect_key))
            if row.held.is_started or (intent is not None and intent.is_open):
                return
        self.finish(is_uncertain=True)

    def hold(self, execution: Execution, key: wire.RecordKey, effect_key: str) -> None:
        """Give the key to an effect."""
        held = self.row.held
        held.execution, held.effect_key, held.keep_ms = execution.id, effect_key, key.keep_ms
        held.request = key.request
        if key.version:
            held.read_index, held.version = key.read_index, key.version
        if not self.is_new and self.row.HasField("last"):
            held.is_repeat = _may_repeat(self._state, execution, self.row.last)

    def finish(self, result: bytes = b"", *, is_uncertain: bool = False) -> None:
        """Make the held effect the last one."""
        row, held = self.row, self.row.held
        row.expires_at_ms = clamp_instant(self._state.time_ms + held.keep_ms)
        row.repeats += held.is_repeat
        if not held.takes_over:
            last = row.last
            last.request, last.result = held.request, result
            last.read_index, last.version = held.read_index, held.version
        elif result and self._state.rules_version >= replay_table.ANSWERED_RESULTS:
            row.last.result = result
        row.last.execution, row.last.is_uncertain = held.execution, is_uncertain
        row.ClearField("held")

    def forget_last(self) -> None:
        """Remove the last effect. If it was a repeat, the one before it still counts."""
        row = self.row
        if row.repeats:
            row.repeats -= 1
            row.last.result, row.last.is_uncertain = NOT_KEPT, False
        else:
            row.ClearField("last")

    def save(self, *, held_for_ms: int = 0) -> None:
        """Store the row. Without `held_for_ms`, a key does not expire while it is held."""
        row, is_held = self.row, self.row.HasField("held")
        if not (is_held or row.HasField("last")):
            self._state.keyed.delete(self._space, self.name)
            return
        held_until_ms = held_for_ms and clamp_instant(self._state.time_ms + held_for_ms)
        self._state.keyed.put(
            self._space,
            self.name,
            row.SerializeToString(deterministic=True),
            expires_at_ms=held_until_ms if is_held else row.expires_at_ms,
            owner="" if row.last.result in (b"", NOT_KEPT) else _whole(row.last.execution),
        )


class Heirs:
    """The names of the steps that have inherited keys from one source."""

    def __init__(self, state: ClusterState, environment: str, source: str) -> None:
        self._state, self._name = state, state.keyed.digest(f"{environment}\0{source}".encode())
        self.known = (state.keyed.get(_NAMES, self._name) or b"").decode().split()

    def other_than(self, steps: Sequence[str]) -> list[str]:
        """Return the latest names that a version with these steps lacks."""
        return [step for step in self.known if step not in steps][-_FORMER_STEPS_MAX:]

    def register(self, steps: Sequence[str]) -> None:
        """Store the steps of a version, so that a later version notices a renamed one."""
        self._state.keyed.put(
            _NAMES, self._name, " ".join([*self.other_than(steps), *steps]).encode()
        )


def stored_name(state: ClusterState, digest: bytes, step: str = "") -> bytes:
    """Return the name of a key's row. Only an inherited key has a step."""
    return state.keyed.digest(f"{step}\0".encode() + digest)


def look_up(state: ClusterState, execution: Execution, key: wire.RecordKey) -> Record:
    """Return the row of a key that an effect asks for."""
    return Record.find(state, execution.environment, key.digest, key.step)


def acquire(
    state: ClusterState, execution: Execution, intent: wire.Intent
) -> tuple[Record | None, Refusal | None]:
    """Return the record if the intent now holds it, and a refusal if nothing may be sent."""
    key = intent.record
    record = look_up(state, execution, key)
    row = record.row
    if not record.is_new:
        if record.is_held_by(execution, intent.effect_key):
            doubt = Refusal(Verdict.IN_DOUBT, row.last.execution)
            return record, doubt if row.held.takes_over else None
        record.drop_lapsed_hold()
    refusal = judge(state, execution, record, key)
    if refusal is not None and refusal.verdict is not Verdict.IN_DOUBT:
        if row.last.is_uncertain:
            record.save()  # A lapsed hold starts to expire.
        return None, refusal
    record.hold(execution, key, intent.effect_key)
    row.held.takes_over = refusal is not None
    record.save()
    return record, refusal


def judge(
    state: ClusterState, execution: Execution, record: Record, key: wire.RecordKey
) -> Refusal | None:
    """Return why the request must not be sent for the record, if it must not."""
    row, refusal = record.row, None
    if row.HasField("held"):
        return Refusal(Verdict.HELD, row.held.execution)
    if _is_current(row, key):
        refusal = _compare(row.last, key)
    elif key.step:
        refusal = _judge_by_other_steps(state, execution, key)
    if refusal is None:
        return Refusal(Verdict.FULL) if record.is_new and not state.keyed.has_room() else None
    is_repeat = refusal.verdict is not Verdict.HELD and _may_repeat(state, execution, row.last)
    return None if is_repeat else refusal


def _is_current(row: RecordKeyRow, key: wire.RecordKey) -> bool:
    """Return whether there was an effect, other than for a change that `diff` has settled since."""
    return row.HasField("last") and (not key.version or row.last.read_index > key.settled_index)


def _compare(last: RecordEffect, key: wire.RecordKey) -> Refusal | None:
    is_same = last.request in (key.request, key.equal_request or key.request)
    is_newer = key.version != last.version and key.read_index > last.read_index
    if is_newer and not is_same:
        if key.is_taken_back:
            return Refusal(Verdict.REVERTED, last.execution)
        # `diff` still calls the record added, so a step that creates records would make a second.
        may_create = key.is_added and key.selects_changes
        return Refusal(Verdict.MAY_REPEAT, last.execution) if may_create else None
    if last.is_uncertain:
        return Refusal(Verdict.MAY_REPEAT if key.step else Verdict.IN_DOUBT, last.execution)
    verdict = Verdict.SENT if is_same or not last.request else Verdict.DIFFERS
    return Refusal(verdict, last.execution, last.result.decode(errors="replace"))


def _judge_by_other_steps(
    state: ClusterState, execution: Execution, key: wire.RecordKey
) -> Refusal | None:
    """Judge an inherited key that its step has not used, at least under its present name."""
    for step in _former_steps(state, execution.environment, key):
        former = Record.find(state, execution.environment, key.digest, step)
        former.drop_lapsed_hold()
        if former.row.HasField("held"):
            return Refusal(Verdict.HELD, former.row.held.execution)
        if _is_current(former.row, key) and (refusal := _compare(former.row.last, key)):
            is_unclear = refusal.verdict is Verdict.DIFFERS
            return Refusal(Verdict.MAY_REPEAT, refusal.execution) if is_unclear else refusal
    if not key.is_taken_back:
        return None
    # If one step has created the record, the step that deletes it must not ignore its removal.
    for step in key.steps if key.selects_changes else ():
        other = Record.find(state, execution.environment, key.digest, step).row
        if other.HasField("held") or _is_current(other, key):
            return Refusal(Verdict.REVERTED, other.last.execution)
    return Refusal(Verdict.UNCHANGED)


def _former_steps(state: ClusterState, environment: str, key: wire.RecordKey) -> list[str]:
    """Register the steps of a key's source, and return those that this version lacks."""
    heirs = Heirs(state, environment, key.source)
    if key.step not in heirs.known:
        heirs.register(key.steps)
    return heirs.other_than(key.steps)


def _may_repeat(state: ClusterState, execution: Execution, last: RecordEffect) -> bool:
    """Return whether an operator has asked for a repeat that has not happened yet."""
    whole = child_executions.parent_or_self(state, execution)
    is_asked = whole.progress is not None and whole.progress.repeats_records
    return is_asked and _whole(last.execution) != whole.id


def on_outcome(state: ClusterState, execution: Execution, outcome: wire.RecordOutcome) -> None:
    """Apply a worker's report. A report that was applied before changes nothing."""
    record = Record.find(state, execution.environment, outcome.digest, outcome.step)
    row = record.row
    if outcome.how == Ending.UNDONE:
        if row.last.execution != execution.id:
            return
        row.last.execution = ""
        record.forget_last()
    elif row.held.execution != execution.id:
        return
    elif outcome.how == Ending.STARTED:
        row.held.is_started = True
    elif outcome.how == Ending.REFUSED:
        row.ClearField("held")
    else:
        record.finish(outcome.result, is_uncertain=outcome.how != Ending.DONE)
        if outcome.result != NOT_KEPT:
            row.last.process = execution.process
    record.save()


def on_resolved(
    state: ClusterState, execution: Execution, intent: Intent, *, is_checked: bool = True
) -> None:
    """Apply the resolution of an intent that got no reply.

    With `is_checked`, a person or `verify` has looked at the target. Otherwise `not_done` says only
    that this one request had no effect.
    """
    if not intent.record or intent.is_open:
        return
    record = Record(state, execution.environment, intent.record)
    held = record.row.held
    if not record.is_held_by(execution, intent.effect_key):
        return
    if intent.resolution != "not_done":
        record.finish(intent.result, is_uncertain=intent.resolution != "done")
        if intent.result:
            record.row.last.process = execution.process
    elif is_checked or not held.is_started:
        if is_checked and held.takes_over:
            record.forget_last()
        record.row.ClearField("held")
    record.save()


def on_reopened(state: ClusterState, execution: Execution, intent: Intent) -> None:
    """Hold a free key again, because a restore has withdrawn the answer `not_done`."""
    if intent.record and (record := Record(state, execution.environment, intent.record)).is_new:
        key = wire.RecordKey(keep_ms=DEFAULT_KEEP_MS)
        record.hold(execution, key, intent.effect_key)
        record.save()


def on_imported(state: ClusterState, environment: str, key: ImportedKey) -> None:
    """Remember an effect that no execution here has had, unless the cluster knows as much."""
    record = Record(state, environment, key.name)
    row = record.row
    if key.is_refused:
        if row.last.execution == key.execution:
            record.forget_last()
            record.save()
        return
    is_known = row.HasField("last") and (key.is_uncertain or not row.last.is_uncertain)
    if is_known or key.expires_at_ms <= state.time_ms:
        return
    if key.steps:
        Heirs(state, environment, key.source).register(key.steps)
    row.expires_at_ms = clamp_instant(key.expires_at_ms)
    row.last.CopyFrom(
        RecordEffect(
            execution=key.execution,
            process=key.process,
            request=key.request,
            result=key.result,
            is_uncertain=key.is_uncertain,
        )
    )
    record.save()


def erase_results(state: ClusterState, execution: str) -> None:
    """Remove the results that an execution has stored. Its keys stay confirmed."""
    for space, name, _ in state.keyed.owned_by(execution):
        if space.startswith(SPACE):
            erase_result(state, space.removeprefix(SPACE), name)


def erase_result(state: ClusterState, environment: str, name: bytes) -> None:
    """Remove the result of one key, and the digest of its request."""
    record = Record(state, environment, name)
    if record.row.HasField("last"):
        record.row.last.result, record.row.last.request = NOT_KEPT, b""
        record.save()


def _whole(execution: str) -> str:
    return part_ids.parent_of(execution) or execution
