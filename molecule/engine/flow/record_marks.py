"""Carry the claim of `dedup` or the change of `diff` to the steps that inherit their key from it.

The mark is a property, so it follows its document into loops, child executions and dead letters.
"""

from molecule.definition.process.model import StepNode
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.encoding.key_sets import digest
from molecule.model.records.record_keys import PROPERTY, RecordKey, RecordMark


def is_wanted(run: Run, source: StepNode) -> bool:
    """Return whether a `dedup` or `diff` step must mark its output."""
    return run.facts.inherits_keys and source.path in run.process.definition.progress.marking


def with_claim(document: Document, key: str | None) -> Document:
    """Return a document with the mark of the key that it has claimed. A duplicate has none."""
    if key is None:
        return removed(document)
    mark = RecordMark(digest(key.encode(errors="surrogatepass")).hex(), document.id.count("."))
    return document.with_properties({PROPERTY: mark.encode()})


def with_change(document: Document) -> Document:
    """Move the mark that `diff` has put into a change to the document's properties."""
    value = dict(document.value)
    mark = RecordMark.decode(value.pop(PROPERTY, None))
    plain = removed(document.with_value(value, document.types))
    if mark is None:
        return plain
    return plain.with_properties({PROPERTY: mark._replace(depth=document.id.count(".")).encode()})


def removed(document: Document) -> Document:
    """Return the document without a mark."""
    has_mark = PROPERTY in document.properties
    return document.with_properties({}, without=(PROPERTY,)) if has_mark else document


def covers(run: Run, path: str) -> bool:
    """Return whether inherited keys alone keep a step from repeating its records."""
    inherited = run.process.definition.progress.inherited.get(path)
    return run.facts.inherits_keys and inherited is not None and not inherited.is_split


def has_key(run: Run, node: StepNode, document: Document) -> bool:
    """Return whether the step inherits a key for this document."""
    is_inherited = node.path in run.process.definition.progress.inherited
    return is_inherited and run.facts.inherits_keys and PROPERTY in document.properties


def inherited_key(run: Run, node: StepNode, document: Document) -> RecordKey | None:
    """Return the key that a step inherits for a document, if there is one."""
    if not has_key(run, node, document):
        return None
    if (mark := RecordMark.decode(document.properties[PROPERTY])) is None:
        return None
    definition = run.process.definition
    plan = definition.progress.inherited[node.path]
    source = f"{definition.name} {plan.source}" if mark.version else plan.source
    # The pieces of a split record have their own keys. A step with one result adds only a 0.
    piece = document.id.split(".")[mark.depth + 1 :]
    while piece and piece[-1].startswith("0"):
        piece.pop()
    return RecordKey(
        digest("\0".join((source, mark.digest, *piece)).encode()),
        plan.keep_ms,
        b"",
        plan.name,
        plan.names,
        source,
        mark.read_index,
        mark.settled_index,
        mark.version,
        is_taken_back=mark.kind == "taken_back",
        is_added=mark.kind == "added",
        selects_changes=plan.selects_changes,
        needs_result=plan.needs_result,
    )
