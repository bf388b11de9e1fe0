"""Find the rows whose `dedup` claims outlast an execution that does not complete.

Invariant: a claim is kept only if its row has passed every write of the process.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from molecule.data.lists.document_lists import lineage
from molecule.engine.flow import step_contexts
from molecule.engine.state.frames import Effects, Foreach, Paths, walk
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


def find(run: Run) -> list[DeliveredRows]:
    """Return the rows that have been delivered so far."""
    definition = run.process.definition
    final_steps = definition.progress.final_steps
    if not final_steps or run.held.all_claims or run.facts.part_of or not run.facts.has_key_sets:
        return []
    released = frozenset(map(bytes.fromhex, run.held.effects))
    return [
        DeliveredRows(
            step_contexts.key_scope(run, step), step.component.window_ms, documents, released
        )
        for step in definition.all_steps()
        if step.path in final_steps and (documents := tuple(_outputs(run, final_steps[step.path])))
    ]


def _outputs(run: Run, final: frozenset[str]) -> Iterator[Document]:
    for sequence in (sequence for root in run.roots for sequence in walk(root)):
        inner = sequence.inner
        if any(step.path in final for step in sequence.steps[: sequence.index]):
            yield from sequence.documents
        if isinstance(inner, Effects | Foreach | Paths) and inner.node.path in final:
            yield from inner.outputs
