"""Decide the outcome of one replayed execution, and describe it as an example.

Invariant: an execution is `same` only if both versions ran to their end, and no guess about
stored state could hide a difference.
"""

import zlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from os.path import commonprefix
from typing import Any, Final

from molecule.data.lists.document_lists import lineage
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import FailedDocument
from molecule.expression.names import Names
from molecule.model.codec import lossless_json, payload
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from molecule.model.replay_skips import Skip
from molecule.model.responses.replays import ChangedOutcome, ReplayDifference, ReplayExample
from molecule.model.runtime import execution_labels
from molecule.model.runtime.execution_states import ExecutionState
from molecule.rehearsal.mock_targets import readable
from molecule.rehearsal.replay import differences
from molecule.rehearsal.replay.differences import ABSENT, Difference, Differences
from molecule.rehearsal.replay.execution import Replayed, Write
from molecule.rehearsal.replay.reads import SharedReads
from molecule.worker.security.redaction import Redactor
from molecule.worker.spilling.batch_store import BatchStore
from molecule.worker.steps import step_calls

_SHOWN_MAX: Final = 300
_MESSAGE_MAX: Final = 2_000


def skipped(reason: Skip) -> dict[str, Any]:
    """Return the result of an execution that could not be compared."""
    return {"outcome": "skipped", "reason": reason}


@dataclass(slots=True)
class BothRuns:
    """A past execution, and what each version does with its input. Reading batches blocks."""

    execution: Mapping[str, Any]
    inputs: Sequence[Document]
    before: Replayed
    after: Replayed
    reads: SharedReads
    batches: BatchStore
    sources: dict[str, Document] = field(default_factory=dict)
    """The input documents behind the example that `result` has returned, by id."""

    def result(self) -> dict[str, Any]:
        """Return the outcome, with a reason or an example unless it is `same`."""
        before, after = self.before, self.after
        if rejected := self._rejected_by_trigger():
            return self._rejected(rejected)
        if reason := before.skip or after.skip:
            return self._partial_result() or skipped(reason)
        if before.has_failed != after.has_failed:
            return self._failed(after if after.has_failed else before)
        if not after.has_failed and (rejected := self._new_dead_letters()):
            return self._rejected(rejected)
        changes = differences.between(before, after)
        old, new = _failure(before), _failure(after)
        if old and new and old.code != new.code:
            changes.add(Write(new.step, "", b"null"), [("(error)", old.code, new.code)])
        if changes.records:
            return self._changed("different", changes, new)
        return skipped(reason) if (reason := self._doubt()) else {"outcome": "same"}

    @property
    def may_have_dropped_too_much(self) -> bool:
        """Whether the edit could matter for a duplicate that the real execution let pass.

        A real claim from before the replay's first execution expires earlier than its copy.
        """
        old, new = self.before, self.after
        # A step with `once_per` is counted whether or not it sends.
        is_idle = not (old.writes or old.state.records)
        is_confirmed = is_idle and len(old.result.steps) == self.execution["steps"]
        is_edited = old.version.behaviour != new.version.behaviour
        return old.state.has_duplicates and is_edited and not is_confirmed

    @property
    def _had_completed(self) -> bool:
        return bool(self.execution["state"] == ExecutionState.COMPLETED)

    def _partial_result(self) -> dict[str, Any] | None:
        """Return what is certain although a version stopped early."""
        before, after = self.before, self.after
        is_active = self.execution["version"] == before.version.process.version
        if after.has_failed and self._had_completed and is_active:
            return self._failed(after)
        count = min(len(before.writes), len(after.writes))
        runs = [replace(run, writes=run.writes[:count]) for run in (before, after)]
        old, new = ([(one.step, one.document) for one in run.writes] for run in runs)
        if old == new and (changes := differences.between(*runs)).records:
            return self._changed("different", changes, None)
        return None

    def _rejected_by_trigger(self) -> Sequence[FailedDocument]:
        """Return the first stored record that a trigger's new schema does not accept."""
        old, new = self.before.version, self.after.version
        is_changed = old.trigger.get("schema") != new.trigger.get("schema")
        if new.record_schema is None or not is_changed or self.execution["begins_at"]:
            return []
        for document in step_calls.expanded(self.inputs, self.batches):
            try:
                new.record_schema.conform(document.value)
            except StepError as error:
                return [FailedDocument(document, failures.from_error(error), "")]
        return []

    def _new_dead_letters(self) -> Sequence[FailedDocument]:
        old, new = self.before.result.dead_letters, self.after.result.dead_letters
        # An edit may change either the ids or the values of the same records.
        ids, values = {one.document.id for one in old}, {repr(one.document.value) for one in old}
        added = [
            one
            for one in new
            if one.document.id not in ids and repr(one.document.value) not in values
        ]
        return added or new[len(old) :]

    def _failed(self, run: Replayed) -> dict[str, Any]:
        failure, changes = _failure(run), Differences()
        if failure and run.failing:
            _add_record(changes, run.failing, failure, is_new=run is self.after)
        return self._changed("failing" if run is self.after else "fixed", changes, failure)

    def _rejected(self, letters: Sequence[FailedDocument]) -> dict[str, Any]:
        changes = Differences()
        for letter in letters:
            _add_record(changes, letter.document, letter.failure, is_new=True)
        return self._changed("failing", changes, letters[0].failure)

    def _doubt(self) -> Skip | None:
        """Return why two equal results prove nothing, if they do not."""
        old = self.before.version
        if old.source != self.after.version.source:
            return Skip.TRIGGER_CHANGED
        if self._depends_on_unknown_state():
            return Skip.UNKNOWN_STATE
        if not self._had_completed:
            return None
        is_idle = old.deliveries and old.deliveries.isdisjoint(w.step for w in self.before.writes)
        is_active = self.execution["version"] == old.process.version
        if self.before.has_failed and (is_active or self.reads.is_current):
            return Skip.NOT_REPRODUCED
        state = self.before.state
        is_explained = state.has_duplicates or state.has_baseline or not self.reads.is_current
        return Skip.NOT_REPRODUCED if is_idle and not is_explained else None

    def _depends_on_unknown_state(self) -> bool:
        old, new = self.before, self.after
        # Claims and cursors start empty, so all documents that the real ones passed are compared.
        if (old.version.filters, old.state.filters) != (new.version.filters, new.state.filters):
            return True
        is_guessed = any(run.state.is_guessed or run.state.lacks_baseline for run in (old, new))
        return is_guessed and old.version.behaviour != new.version.behaviour

    def _changed(
        self, outcome: ChangedOutcome, changes: Differences, failure: Failure | None
    ) -> dict[str, Any]:
        if wanted := {name for one in changes.first for name in _lineage(one.write)}:
            inputs = step_calls.expanded(self.inputs, self.batches)
            self.sources = {one.id: one for one in inputs if one.id in wanted}
        example: ReplayExample = {
            "execution": self.execution["id"],
            "at_ms": self.execution["accepted_at_ms"],
            "outcome": outcome,
            "keys": execution_labels.label(self.execution),
            "records": changes.records,
            "error": None,
            "differences": [self._describe(one) for one in changes.first],
        }
        if failure is not None:
            message = self.redact(failure.message)[:_MESSAGE_MAX]
            example["error"] = {"code": failure.code, "message": message, "step": failure.step}
        if keys := next((one["keys"] for one in example["differences"] if one["keys"]), None):
            example["keys"] = example["keys"] | keys
        fields = self.redact(list(changes.fields)) if outcome == "different" else []
        kind = repr((fields, failure and (failure.step, failure.code)))
        return {
            "outcome": outcome,
            "fields": fields,
            "kind": str(zlib.crc32(kind.encode())),
            "example": example,
        }

    def redact(self, value: Any) -> Any:
        """Return a value without the secrets that real systems quoted."""
        quoted = self.reads.quoted
        return Redactor.of_quotes(quoted.items()).value(value) if quoted else value

    def _describe(self, difference: Difference) -> ReplayDifference:
        before, after = (
            "" if one is ABSENT else _json(self.redact(one))
            for one in (difference.before, difference.after)
        )
        start = 0
        if max(len(before), len(after)) > _SHOWN_MAX:
            start = max(len(commonprefix([before, after])) - _SHOWN_MAX // 2, 0)  # noqa: RUF071
        return {
            "step": difference.write.step,
            "field": self.redact(difference.field),
            "keys": self.redact(self._keys(difference.write)),
            "before": _excerpt(before, start),
            "after": _excerpt(after, start),
        }

    def _keys(self, write: Write) -> dict[str, str]:
        """Return a record's business keys, from its input document or else from itself."""
        process = self.before.version.process
        track, keys = process.definition.options.track, dict[str, str]()
        written = Document(DocumentId("0"), payload.decode_value(write.body))
        names = Names(environment=process.environment.expression_value)
        for document in filter(None, (*map(self.sources.get, _lineage(write)), written)):
            for name, expression in track.items.items() if track else ():
                if set(expression.usage.required).isdisjoint(document.fields or ()):
                    continue
                with suppress(StepError):
                    value = expression.value(document, names.with_properties(document.properties))
                    if isinstance(value, str | int | float):
                        keys.setdefault(name, str(value))
        return keys


def _lineage(write: Write) -> list[str]:
    return list(lineage(DocumentId(write.document))) if write.document else []


def _add_record(
    changes: Differences, document: Document, failure: Failure, *, is_new: bool
) -> None:
    value = document.summarized().value
    before, after = (ABSENT, value) if is_new else (value, ABSENT)
    write = Write(failure.step, document.id, payload.encode_value(value))
    changes.add(write, [("(failed record)", before, after)])


def _failure(run: Replayed) -> Failure | None:
    if run.result.failure is None and run.result.response_error:
        return Failure(ErrorClass.DATA, "invalid_response", run.result.response_error)
    return run.result.failure


def _json(value: Any) -> str:
    if isinstance(value, bytes) and b"\0" in value:
        value = f"{len(value):,} bytes with the checksum {zlib.crc32(value):08x}"
    return lossless_json.dumps(readable(value), default=str).decode()


def _excerpt(text: str, start: int) -> str | None:
    end = start + _SHOWN_MAX
    return "..." * (start > 0) + text[start:end] + "..." * (len(text) > end) if text else None
