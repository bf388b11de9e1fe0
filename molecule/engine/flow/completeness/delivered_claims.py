"""Find the rows whose `dedup` claims outlast an execution that does not complete.

Invariant: a claim is kept only if its row has passed every write of the process.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from molecule.data.lists.document_lists import DocumentList, lineage
from molecule.definition.process.model import OnError, StepNode
from molecule.engine.flow import step_contexts
from molecule.engine.state.frames import Effects, Foreach, Paths, Scope, Sequence, children, walk
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.encoding.key_sets import digest
from molecule.model.naming.ids import DocumentId


@dataclass(frozen=True, slots=True)
class DeliveredRows:
    """The documents and batches that were delivered after one `dedup` step."""

    key_scope: str
    window_ms: int
    documents: tuple[Document, ...]
    released: frozenset[bytes]
    """The effects of the rows that a handled error has kept from a write."""

    def effects(self, ids: Iterable[DocumentId]) -> Iterator[bytes]:
        """Yield the digests of the effect keys with which these rows may have made their claims."""
        previous: set[DocumentId] = set()
        for name in ids:
            if f".{step_contexts.EMPTY}:" in name:  # A placeholder stands for no row.
                continue
            ancestors = set(lineage(name))
            digests = (
                digest(f"{self.key_scope}/{one}".encode()) for one in sorted(ancestors - previous)
            )
            yield from (effect for effect in digests if effect not in self.released)
            previous = ancestors


def on_block_failed(run: Run, block: Scope) -> None:
    """Remember the rows that a block has delivered, before its handler releases all its inputs."""
    plan = run.process.definition.progress
    # A row that a handler inside the block has let through is not delivered.
    handles = (one for one in block.node.all_steps() if one is not block.node and _lets_pass(one))
    if not plan.final_steps or (run.held.reasons and any(handles)):
        return
    if step_contexts.caught_at(next(children(block), block.sequence)) is not None:
        return  # A catch has the rows that were not written.
    for dedup, final in plan.final_steps.items():
        keys = [plan.inherited.get(path) for path in plan.protected[dedup]]
        if run.facts.inherits_keys and all(keys) and any(one and one.reversed_by for one in keys):
            continue  # The catch gets the delivered rows too, and may take their effects back.
        if keys and (documents := list(_outputs(children(block), final))):
            run.delivered.setdefault(dedup, DocumentList()).extend(documents)


def _lets_pass(step: StepNode) -> bool:
    return step.spec.catch_path is not None or step.on_error is OnError.CONTINUE


def find(run: Run, *, is_completed: bool = False) -> list[DeliveredRows]:
    """Return the delivered rows whose claims would be released if the execution ended now."""
    definition = run.process.definition
    final_steps = definition.progress.final_steps
    if not final_steps or run.facts.part_of or not run.facts.has_key_sets:
        return []
    if is_completed and not run.delivered:
        return []
    released = frozenset(map(bytes.fromhex, run.held.effects))
    roots = [] if is_completed or run.held.all_claims else run.roots
    return [
        DeliveredRows(step_contexts.key_scope(run, step), step.component.window_ms, documents, but)
        for step in definition.all_steps()
        if step.path in final_steps
        for documents, but in (
            (tuple(_outputs(roots, final_steps[step.path])), released),
            (tuple(run.delivered.get(step.path, ())), frozenset[bytes]()),
        )
        if documents
    ]


def _outputs(roots: Iterable[Sequence], final: frozenset[str]) -> Iterator[Document]:
    for sequence in (sequence for root in roots for sequence in walk(root)):
        inner = sequence.inner
        if any(step.path in final for step in sequence.steps[: sequence.index]):
            yield from sequence.documents
        if isinstance(inner, Effects | Foreach | Paths) and inner.node.path in final:
            yield from inner.outputs
