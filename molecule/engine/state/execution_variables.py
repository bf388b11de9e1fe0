"""The engine's record of an execution's variables and caches."""

from collections import deque
from collections.abc import Mapping
from dataclasses import replace
from enum import StrEnum
from typing import Any, Final

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import StateDefinition, StepNode
from molecule.engine.state.frames import Sequence
from molecule.expression.state.shared_state import UNKNOWN, SharedState
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.types import typed_objects

DEAD_LETTER_PROPERTY: Final = "$variables"
_DEAD_LETTER_BYTES_PER_ATTEMPT_MAX: Final = 32 * 1024 * 1024


class Phase(StrEnum):
    """The work of the main sequence; see `control/persistent_variables.py`."""

    LOADING = "loading"
    RUNNING = "running"
    SAVING = "saving"


class ExecutionVariables:
    """The current variables and caches, and the steps that are changing them or waiting to."""

    def __init__(self, definition: StateDefinition, process: str) -> None:
        self.definition = definition
        row_keys = {name: f"{process}/{name}" for name in definition.persistent}
        self.initial = SharedState(dict(definition.initial), row_keys=row_keys)
        self.current = self.initial.copy()
        self.phase = Phase.RUNNING
        self.draft = self.current
        """The copy that the call `writer_call` changes."""
        self.writer_call = 0
        self.waiting_writers: deque[Sequence] = deque()
        self.encoded: dict[int, tuple[object, DocumentList]] = {}
        """The values and cache logs of the last checkpoint with their encoded form, by identity."""
        self.redriven: Mapping[str, Any] | None = None
        """The variables that the input was dead-lettered with."""
        self._dead_letter_bytes = 0

    @property
    def storage_steps(self) -> tuple[StepNode, ...]:
        """The step that runs instead of the process's steps in this phase, if any."""
        if self.phase is Phase.RUNNING:
            return ()
        load, save = self.definition.storage
        return (load if self.phase is Phase.LOADING else save,)

    def pack(self, state: SharedState | None = None) -> dict[str, Any]:
        """Return the variables as a document value. An unknown variable is in neither field."""
        variables = (state or self.current).variables
        unknown = [name for name, value in variables.items() if value is UNKNOWN]
        values = typed_objects.updated(variables, {}, without=unknown)
        return {"values": values, "unset": sorted(self.definition.names - variables.keys())}

    def unpack(self, packed: Mapping[str, Any]) -> SharedState:
        """Return the current state with the variables from `pack`."""
        unknown = dict.fromkeys(sorted(self.definition.names - set(packed["unset"])), UNKNOWN)
        return replace(
            self.current, variables=typed_objects.updated(unknown, packed["values"]), sizes=None
        )

    def attach(self, document: Document, step: str, copies: int = 1) -> Document:
        """Return a dead letter's document with the variables, for a redrive from `step`."""
        is_full = self._dead_letter_bytes > _DEAD_LETTER_BYTES_PER_ATTEMPT_MAX
        if is_full or not self.definition.names:
            return document
        packed = {"step": step, **self.pack()}
        size_bytes = len(payload.encode_value(packed))
        self._dead_letter_bytes += size_bytes * copies
        if self._dead_letter_bytes - size_bytes > _DEAD_LETTER_BYTES_PER_ATTEMPT_MAX:
            return document
        return document.with_properties({DEAD_LETTER_PROPERTY: packed})
