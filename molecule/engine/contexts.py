"""Build the context in which a step runs, and evaluate `when` conditions and effect keys.

Invariant: every value is derived from the position and the execution's facts, so a repeated step
sees the same values.
"""

from collections.abc import Iterable
from typing import Any, Final

from molecule.component.contract import StepContext
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.calls import PROCESS, RETURNS
from molecule.definition.definition import StepNode, WhenEmpty
from molecule.engine import failures
from molecule.engine.documents import DocumentList, lineage
from molecule.engine.failures import Failure
from molecule.engine.frames import (
    CATCH,
    FINALLY,
    Paths,
    Repeat,
    Sequence,
    Try,
    Undoing,
    parents_around,
    rounds_around,
    undoing_around,
)
from molecule.engine.run import Run
from molecule.expression.names import NOT_KEPT, NULL, Names
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.ids import DocumentId, EffectKey

ERROR_PROPERTY: Final = "error"
"""The document property that holds the failure a document continued with."""
EMPTY: Final = "empty"
"""The error code of `when_empty: fail`."""


class Place:
    """Resolves expression variables for the documents at one step, caching what they share."""

    def __init__(self, run: Run, sequence: Sequence) -> None:
        undone = undoing_around(sequence)
        rounds = rounds_at(run, sequence)
        self._facts, self._is_redrive = run.facts, run.is_redrive
        self._execution = run.bound_execution
        if rounds:
            self._execution = {**run.bound_execution, "round": rounds[-1]}
        self._environment = run.bound_environment
        self._caught = caught_at(sequence)
        self._result: object = None
        self._apart: dict[str, Document | None] = {}
        """The original `$parent` of the effect being compensated, if other documents with the same
        id were also split.
        """
        if undone is not None:
            if "parent" in undone.current.value:
                above = undone.current.id.rpartition(".")[0]
                self._apart[above] = run.parents.get(undone.current.value["parent"])
            answer = undone.current.value["result"]
            self._result = NULL if answer is None else answer
        parents = (*parents_around(sequence), run.parents)
        # The effect being compensated happened before any document was split a second time.
        self._parents = [
            known.first if undone is not None else known.get for known in parents if known.listed
        ]
        self._last: Names | None = None
        self._above = ""
        """The parent id of the last document; `_parent_value` caches the matching `$parent`."""
        self._value: object = None

    def names(self, document: Document | None) -> Names:
        """Return the variables that expressions see for a document, or for a whole list if None."""
        trigger = document.properties.get(TRIGGER_PROPERTY) if document is not None else None
        parent = self._parent(document) if document is not None else None
        error = self._error(document)
        last = self._last
        is_last = last is not None and last.trigger is trigger and last.parent is parent
        if last is not None and is_last and last.error is error:
            return last  # the usual case for documents split from one parent
        self._last = found = Names(
            trigger=trigger,
            execution=self._execution,
            environment=self._environment,
            parent=parent,
            error=error,
            result=self._result,
            now_ms=self._facts.submitted_at_ms,
            seed=self._facts.seed,
        )
        return found

    def _error(self, document: Document | None) -> object:
        caught = self._caught
        if isinstance(caught, DocumentList):
            found = caught.above(document.id) if document is not None else None
            caught = found.value if found is not None else None
        return caught if caught is not None else _error_of(document)

    def _parent(self, document: Document) -> object:
        above = document.id.rpartition(".")[0]
        if not above:
            return None
        if above != self._above:
            self._above, self._value = above, self._value_of(DocumentId(above))
        return self._value

    def _value_of(self, above: DocumentId) -> object:
        if (apart := self._apart.get(above)) is not None:
            return apart.value
        for name in lineage(above) if self._parents else ():
            for known in self._parents:
                found = known(name)
                if found is not None:
                    return found.value
        # A dead letter is stored without the document it was split from.
        return NOT_KEPT if self._is_redrive else None


def names(run: Run, sequence: Sequence, document: Document | None) -> Names:
    """Return the variables that expressions see for a document, or for a whole list if None."""
    return Place(run, sequence).names(document)


def of_documents(
    run: Run, sequence: Sequence, node: StepNode, documents: Iterable[Document]
) -> tuple[StepContext, ...]:
    """Return the step context of each document."""
    place, path, tables = Place(run, sequence), node.path, run.process.tables
    return tuple(StepContext(path, place.names(document), tables) for document in documents)


def wanted(run: Run, sequence: Sequence, node: StepNode, document: Document) -> bool | Failure:
    """Evaluate the step's `when` and `when_empty`; False means the document bypasses the step."""
    if node.when is None and node.when_empty is not WhenEmpty.FAIL:
        return True
    try:
        holds = node.when is None or node.when.is_true(document, names(run, sequence, document))
    except StepError as error:
        return failures.of_error(error).at(node.path)
    if holds and node.when_empty is WhenEmpty.FAIL and document.id.endswith(empty_name(node)):
        message = "no document reached this step (when_empty: fail)"
        return Failure(ErrorClass.DATA, EMPTY, message, node.path)
    return holds


def empty_name(node: StepNode) -> str:
    """Return the unique id suffix of the placeholder document for a step's empty input."""
    return f"{EMPTY}:{node.path.replace('/', ':')}"


def effect_key(
    run: Run, sequence: Sequence, node: StepNode, document: Document
) -> EffectKey | Failure:
    """Return the effect key, which is the same on every attempt, retry and redrive.

    A step's `effect_key` expression replaces the generated key.
    """
    if node.effect_key is None:
        rounds = "".join(f"~{number}" for number in rounds_at(run, sequence))
        return EffectKey(f"{run.facts.origin}/{node.path}/{document.id}{rounds}")
    try:
        return EffectKey(node.effect_key.text(document, names(run, sequence, document)))
    except StepError as error:
        return failures.of_error(error).at(node.path)


def rounds_at(run: Run, sequence: Sequence) -> list[int]:
    """Return the iteration number of each enclosing `repeat`, innermost last."""
    return [*run.above.rounds, *_rounds(rounds_around(sequence), undoing_around(sequence))]


def caught_at(sequence: Sequence) -> dict[str, Any] | DocumentList | None:
    """Return the failure that the nearest enclosing catch handles, within the same process.

    The result is a list if each document has its own failure.
    """
    at: Sequence | None = sequence
    while at is not None:
        block = at.parent
        if at.error is not None:
            return at.error.bound()
        if isinstance(block, Paths) and at.name in block.node.spec.closed_paths:
            return None  # in a `rejected` path the document itself carries the reason
        if isinstance(block, Try):
            if block.stage in {PROCESS, RETURNS}:
                return None
            failed = block.uncaught if block.stage == FINALLY else block.caught
            if failed and (block.stage == FINALLY or block.stage.startswith(CATCH)):
                return failed
        at = block.sequence if block is not None else None
    return None


def _error_of(document: Document | None) -> object:
    """Return the error that `validate` or `on_error: continue` attached to the document."""
    told = document.properties.get(ERROR_PROPERTY) if document is not None else None
    return told if isinstance(told, dict) and told.keys() >= {"class", "code", "message"} else None


def _rounds(around: list[Repeat], undone: Undoing | None) -> list[int]:
    """Return the iteration number of each enclosing `repeat`, innermost last.

    A compensation belongs to the iterations in which its effect happened, even after they have
    ended.
    """
    if undone is not None:
        return list(undone.current.value["rounds"])
    return [block.round for block in reversed(around)]
