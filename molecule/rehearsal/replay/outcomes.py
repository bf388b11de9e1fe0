"""Decide the outcome of one replayed execution, and describe it as an example.

Invariant: an execution is `same` only if both versions ran to their end.
"""

import zlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from os.path import commonprefix
from typing import Any, Final

from molecule.engine.protocol.failures import Failure
from molecule.engine.state.document_lists import lineage
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.encoding import lossless_json, payload
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from molecule.model.replay_skips import Skip
from molecule.model.responses.replays import ChangedOutcome, ReplayDifference, ReplayExample
from molecule.model.runtime.execution_states import ExecutionState
from molecule.rehearsal.mock_targets import readable
from molecule.rehearsal.replay import differences
from molecule.rehearsal.replay.differences import ABSENT, Difference, Differences
from molecule.rehearsal.replay.execution import Replayed, Write
from molecule.rehearsal.replay.reads import SharedReads
from molecule.worker.security.redaction import Redactor

_SHOWN_MAX: Final = 300
_MESSAGE_MAX: Final = 2_000


def skipped(reason: Skip) -> dict[str, Any]:
    """Return the result of an execution that could not be compared."""
    return {"outcome": "skipped", "reason": reason}


@dataclass(frozen=True, slots=True)
class BothRuns:
    """A past execution, and what each version does with its input."""

    execution: Mapping[str, Any]
    inputs: Sequence[Document]
    before: Replayed
    after: Replayed
    reads: SharedReads

    def result(self) -> dict[str, Any]:
        """Return the outcome, with a reason or an example unless it is `same`."""
        before, after = self.before, self.after
        if reason := before.skip or after.skip:
            return self._partial_result() or skipped(reason)
        changes = differences.between(before, after)
        if before.has_failed != after.has_failed:
            if after.has_failed:
                return self._changed("failing", changes, _failure(after))
            return self._changed("fixed", changes, _failure(before))
        if not after.has_failed and (rejection := self._new_rejection()):
            return self._changed("failing", changes, rejection)
        old, new = _failure(before), _failure(after)
        if old and new and old.code != new.code:
            changes.add(Write(new.step, "", b"null"), [("(error)", old.code, new.code)])
        if changes.records:
            return self._changed("different", changes, new)
        return skipped(reason) if (reason := self._doubt()) else {"outcome": "same"}

    @property
    def _had_completed(self) -> bool:
        return bool(self.execution["state"] == ExecutionState.COMPLETED)

    def _partial_result(self) -> dict[str, Any] | None:
        """Return what is certain although a version stopped early."""
        before, after = self.before, self.after
        is_active = self.execution["version"] == before.version.process.version
        if after.has_failed and self._had_completed and is_active:
            return self._changed("failing", Differences(), _failure(after))
        old, new = ([(one.step, one.document) for one in run.writes] for run in (before, after))
        if before.skip == after.skip and old == new:
            changes = differences.between(before, after)
            return self._changed("different", changes, None) if changes.records else None
        return None

    def _new_rejection(self) -> Failure | None:
        old, new = self.before.result.dead_letters, self.after.result.dead_letters
        known = {one.document.id for one in old}
        others = [one for one in new if one.document.id not in known]
        if len(new) > len(old):
            return (others or new)[0].failure
        # An added step may give the same records other ids.
        values = {repr(one.document.value) for one in old} if others else ()
        return next((one.failure for one in others if repr(one.document.value) not in values), None)

    def _doubt(self) -> Skip | None:
        """Return why two equal results prove nothing, if they do not."""
        old, new = self.before.version, self.after.version
        if old.trigger != new.trigger and not (
            old.definition.trigger.listening and new.definition.trigger.listening
        ):
            return Skip.TRIGGER_CHANGED
        if not self._had_completed:
            return None
        is_idle = old.deliveries and old.deliveries.isdisjoint(w.step for w in self.before.writes)
        is_active = self.execution["version"] == old.process.version
        if self.before.has_failed and (is_active or self.reads.is_current):
            return Skip.NOT_REPRODUCED
        return Skip.NOT_REPRODUCED if is_idle and self.reads.is_current else None

    def _changed(
        self, outcome: ChangedOutcome, changes: Differences, failure: Failure | None
    ) -> dict[str, Any]:
        example: ReplayExample = {
            "execution": self.execution["id"],
            "at_ms": self.execution["accepted_at_ms"],
            "outcome": outcome,
            "keys": self.execution["track"] or {},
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

    def source_of(self, write: Write) -> Document | None:
        """Return the input document from which a record comes."""
        ancestors = set(lineage(DocumentId(write.document))) if write.document else ()
        return next((one for one in self.inputs if one.id in ancestors), None)

    def _keys(self, write: Write) -> dict[str, str]:
        """Return a record's business keys, from its input document or else from itself."""
        process = self.before.version.process
        track, keys = process.definition.options.track, dict[str, str]()
        written = Document(DocumentId("0"), payload.decode_value(write.body))
        names = Names(environment=process.environment.expression_value)
        for document in filter(None, (self.source_of(write), written)):
            for name, expression in track.items.items() if track else ():
                if set(expression.usage.required).isdisjoint(document.fields or ()):
                    continue
                with suppress(StepError):
                    value = expression.value(document, names.with_properties(document.properties))
                    if isinstance(value, str | int | float):
                        keys.setdefault(name, str(value))
        return keys


def _failure(run: Replayed) -> Failure | None:
    if run.result.failure is None and run.result.response_error:
        return Failure(ErrorClass.DATA, "invalid_response", run.result.response_error)
    return run.result.failure


def _json(value: Any) -> str:
    return lossless_json.dumps(readable(value), default=str).decode()


def _excerpt(text: str, start: int) -> str | None:
    end = start + _SHOWN_MAX
    return "..." * (start > 0) + text[start:end] + "..." * (len(text) > end) if text else None
