"""Remove a person from the history row and the timeline of an execution that stays."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Final

import orjson

from molecule.model.effect import COMPENSATION_PREFIX
from molecule.node.erasure.subject import ERASED, Subject
from molecule.storage.row_types import HistoryRow, TimelineRow
from molecule.wire.v1 import commands_pb2 as c

_FREE_TEXTS: Final = ("error", "detail")
_NAMES: Final = ("id", "execution", "origin", "process", "environment", "step", "state", "type")


@dataclass(frozen=True, slots=True)
class TextEraser:
    """Replaces the texts that quote a person. `quotes` are other values of their records."""

    subject: Subject
    quotes: frozenset[str]
    has_records: bool
    is_all_own: bool

    def rewrite(
        self, command: c.RewrittenExecution, row: HistoryRow, events: Iterable[TimelineRow]
    ) -> None:
        """Add the changed texts to a command that already has its payloads."""
        for event in events:
            for name, old in orjson.loads(event.body)["facts"].items():
                if (new := self._value(name, old)) != old:
                    text = orjson.dumps(new).decode()
                    command.facts.add(
                        index=event.log_index, number=event.position, name=name, text=text
                    )
        stored = orjson.loads(row.body)
        view = self._value("", stored)
        # All keys of an execution come from its first record.
        if (self.subject.key_name, self.subject.key_value) in row.track:
            view["track"] = dict.fromkeys(view["track"], ERASED)
        if any(slot.name == "input" for slot in command.slots):
            view["input_erased"] = True
        if view == stored:
            return
        command.erases_idempotency_key = view["idempotency_key"] != stored["idempotency_key"]
        history = command.history
        history.process, history.state, history.index = row.process, row.state, row.log_index
        history.accepted_at_ms, history.ended_at_ms = row.submitted_at_ms, row.ended_at_ms
        history.track_names.extend(name for name, _ in row.track)
        history.track_values.extend(view["track"].get(name, value) for name, value in row.track)
        history.view = orjson.dumps(view)

    def _value(self, name: str, value: Any) -> Any:
        if isinstance(value, dict):
            return {field: self._value(field, item) for field, item in value.items()}
        if isinstance(value, list):
            return [self._value(name, item) for item in value]
        if not isinstance(value, str) or name in _NAMES:
            return value
        if name in _FREE_TEXTS:
            return "\n".join(map(self._line, value.split("\n")))
        is_key = self.has_records and name.endswith("_key") and value == self.subject.key_value
        return ERASED if is_key or self.subject.is_quoted(value) else value

    def _line(self, line: str) -> str:
        # A retry reads from the timeline which steps were compensated.
        if not line or line.startswith(COMPENSATION_PREFIX):
            return line
        is_quoted = self.subject.is_mentioned if self.has_records else self.subject.is_quoted
        if self.is_all_own or is_quoted(line):
            return ERASED
        for quote in sorted(self.quotes, key=len, reverse=True):
            line = line.replace(quote, ERASED)
        return line
