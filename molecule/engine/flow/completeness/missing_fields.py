"""Account for the fields that a process reads and its source lacks, and stop such a load.

Invariant: a field that any record of a list has is not missing, however the list is divided into
batches, filtered or iterated later.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import chain, compress
from typing import Final

from molecule.component.child_execution import PART
from molecule.data.rows.row_batches import Rows
from molecule.definition.analysis import discarded_results
from molecule.definition.process.field_checks import FieldCheck, FieldRead, FieldSource, SourceKind
from molecule.definition.process.model import ProcessDefinition
from molecule.engine.accounting import entries
from molecule.engine.flow import selection
from molecule.engine.flow.completeness import field_search
from molecule.engine.flow.completeness.field_search import Owners, Part
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Sequence, Streamed, is_in_loop_batch
from molecule.engine.state.run_state import Run
from molecule.expression.field_paths import FieldPath
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.naming import renamed_fields
from molecule.model.records import field_counts
from molecule.model.records.field_counts import ABSENT, CHECKED, RECORDS_MIN, Evidence, MissingField

_CANDIDATES_MAX: Final = 500
_DESCRIBED_MAX: Final = 5
_SAMPLES_MAX: Final = 100
"""Optional fields are often absent, so only this many records are searched for a new spelling."""


def checks_of(definition: ProcessDefinition) -> Mapping[str, FieldCheck]:
    """Return the check before each step that has one."""
    checks = definition.field_checks
    if checks.by_step is None:
        from molecule.definition.shapes import source_fields

        checks.by_step = source_fields.plan(definition)
    return checks.by_step


def check_input(run: Run, sequence: Sequence, check: FieldCheck) -> Failure | None:
    """Account for the input of the current step, and return a failure if the load must stop."""
    if sequence.steps[sequence.index].spec is PART:
        return None  # Its input is the envelope for a child execution, and no record.
    step, source, items = (
        sequence.steps[sequence.index].path,
        check.source,
        sequence.documents.items,
    )
    if step == source.step:
        # A child execution starts at a step whose whole input its parent has checked.
        if step == run.facts.part_step or not (absent := _check_source(run, sequence, source)):
            return None
    elif source.step in run.ledger.counts:
        absent = _still_absent(run, source, check.reads, entries.parts(run, items))
    else:
        return None
    missing = _account(run, sequence, source, check.reads, absent)
    if reads := check.selected_reads:
        absent = _still_absent(run, source, reads, _selected(run, sequence))
        missing += _account(run, sequence, source, reads, absent)
    if not missing or run.process.definition.options.missing_fields != "fail":
        return None
    message = "; ".join(one.describe() for one in missing[:_DESCRIBED_MAX])
    message += ". Correct the step or the source, or list the field in `options.optional_fields`"
    for write, readers in discarded_results.later_reads(run.process.definition).items():
        if any(one.field.partition(".")[0] in readers for one in missing):
            message += f". If it comes from the result of step {write}, set `output` there"
            break
    return Failure(ErrorClass.DATA, "missing_field", message, step)


def _check_source(run: Run, sequence: Sequence, source: FieldSource) -> dict[FieldPath, Owners]:
    documents = sequence.documents
    if source.is_in_loop or type(sequence.parent) is Streamed:
        run.ledger.count(source.step, CHECKED, documents.count)
    first = documents.items[0].value
    names = source.names.difference(first) if type(first) is dict else source.names
    may_lack_defaulted = source.defaulted and _may_lack_defaulted(source, documents.items)
    if not names and not source.nested and not may_lack_defaulted:
        return {}
    paths = [path for path in source.nested if not field_search.has_path(first, path)]
    paths += zip(names)
    # Redriven records may have been rejected for the very field that they lack.
    if not (paths or may_lack_defaulted) or run.facts.begins_at == source.step:
        return {}
    parts = entries.parts(run, documents.items)
    if may_lack_defaulted:
        head = next(parts)
        paths += _suspect_defaulted(source, head)
        if not paths:
            return {}
        parts = chain([head], parts)
    absent = field_search.absent(sorted(paths), parts)
    for path, owners in absent.items():
        if owners.count or source.is_in_loop or type(sequence.parent) is Streamed:
            run.ledger.count(source.step, ABSENT + ".".join(path), documents.count)
    return absent


def _may_lack_defaulted(source: FieldSource, items: list[Document]) -> bool:
    """Return False if the first document settles it, which spares most requests the search."""
    if type(first := items[0].value) is not dict:
        return True
    may_omit = len(items) == 1 and source.kind is not SourceKind.TABLE
    for parent, names in source.defaulted.items():
        owner: object = first
        for name in parent:
            owner = owner.get(name) if type(owner) is dict else owner
        if type(owner) is not dict:
            if owner is not None or not may_omit:
                return True
            continue
        lacking = names.difference(owner)
        if lacking and (not may_omit or renamed_fields.has_respelling(lacking, owner)):
            return True
    return False


def _suspect_defaulted(source: FieldSource, head: Part) -> list[FieldPath]:
    """Return the fields with a default whose absence from the first records suggests a change."""
    suspects = []
    for parent, defaulted in source.defaulted.items():
        present = field_search.first_names(head, parent, _SAMPLES_MAX)
        is_header = source.has_columns_at(parent)
        for name in defaulted - present:
            path = (*parent, name)
            if is_header or _new_spelling(source, path, present):
                suspects.append(path)
    return suspects


def _new_spelling(source: FieldSource, path: FieldPath, present: Iterable[str]) -> str:
    """Return a field that no step reads, and that differs from the path only in its spelling."""
    for name in renamed_fields.respellings(path[-1], present):
        if (*path[:-1], name) not in source.known:
            return name
    return ""


def _still_absent(
    run: Run, source: FieldSource, reads: Mapping[FieldPath, FieldRead], parts: Iterator[Part]
) -> dict[FieldPath, Owners]:
    counts = run.ledger.counts.get(source.step, {})
    paths = [path for path in reads if ABSENT + ".".join(path) in counts]
    return field_search.absent(paths, parts) if paths else {}


def _selected(run: Run, sequence: Sequence) -> Iterator[Part]:
    select = selection.selector(run, sequence, sequence.documents.items)
    for part in entries.parts(run, sequence.documents.items):
        wanted = select(part)
        yield part.where(wanted) if isinstance(part, Rows) else list(compress(part, wanted))


def _account(
    run: Run,
    sequence: Sequence,
    source: FieldSource,
    reads: Mapping[FieldPath, FieldRead],
    absent: Mapping[FieldPath, Owners],
) -> list[MissingField]:
    """Count the absent fields that are about to be read, and return those that are certain."""
    certain, lines = [], dict[str, list[str]]()
    for path, owners in absent.items():
        if path not in reads or not owners.count:
            continue
        # The records of different iterations are not evidence about one list.
        judged = replace(owners, count=1) if is_in_loop_batch(sequence) else owners
        if reads[path].has_default:
            missing = _judge_defaulted(run, source, path, reads[path], judged)
            if not missing.is_suspect:
                continue
            run.ledger.count(source.step, field_counts.DEFAULTED + missing.field)
        else:
            missing = _judge(run, source, path, reads[path], judged)
        run.ledger.count(source.step, missing.count_name, owners.count)
        if missing.evidence is Evidence.CERTAIN:
            certain.append(missing)
        is_list = sequence.documents.count > 1 and CHECKED not in run.ledger.counts[source.step]
        if missing.is_suspect or (is_list and not reads[path].is_conditional):
            hint = f"; the nearest is `{missing.new_name}`" if missing.new_name else ""
            line = f"warning: no input document has the field `{missing.field}`{hint}"
            lines.setdefault(missing.step, []).append(line)
    for step, own in lines.items():
        run.warnings[step] = "\n".join(own[:_DESCRIBED_MAX])
    return certain


def _judge(
    run: Run, source: FieldSource, path: FieldPath, read: FieldRead, owners: Owners
) -> MissingField:
    parent, shared, field = path[:-1], owners.shared or (), ".".join(path)
    unread = sorted([name for name in shared if (*parent, name) not in source.known])
    name, is_renamed = renamed_fields.guess(path[-1], tuple(unread[:_CANDIDATES_MAX]))
    evidence = Evidence.RENAMED if is_renamed else Evidence.NONE
    if source.has_columns_at(parent):
        evidence = Evidence.CERTAIN
    elif source.kind is not SourceKind.EVENTS and (is_renamed or not read.is_conditional):
        if _is_conclusive(run, source, field, owners.count, is_renamed=is_renamed):
            evidence = Evidence.CERTAIN
        elif not is_renamed:
            evidence = Evidence.RECORDS
    if not name and len(unread) == 1 < len(shared) and renamed_fields.is_name(unread[0]):
        # A discarded result is a likelier home of the field than a column of another name.
        discarded = discarded_results.later_reads(run.process.definition).values()
        name = "" if any(path[0] in readers for readers in discarded) else unread[0]
    return MissingField(field, read.step, name and ".".join((*parent, name)), evidence)


def _judge_defaulted(
    run: Run, source: FieldSource, path: FieldPath, read: FieldRead, owners: Owners
) -> MissingField:
    """Judge a field that may be optional, so that a similar name or a long list is no proof."""
    parent, field = path[:-1], ".".join(path)
    if source.has_columns_at(parent):
        return _judge(run, source, path, read, owners)._replace(has_default=True)
    if not (name := _new_spelling(source, path, owners.names)):
        return MissingField(field, has_default=True)
    is_certain = source.kind is not SourceKind.EVENTS and _is_conclusive(
        run, source, field, owners.count, is_renamed=True
    )
    evidence = Evidence.CERTAIN if is_certain else Evidence.RENAMED
    return MissingField(field, read.step, ".".join((*parent, name)), evidence, has_default=True)


def _is_conclusive(
    run: Run, source: FieldSource, field: str, records: int, *, is_renamed: bool
) -> bool:
    """Return whether records that may omit optional fields prove that one has gone."""
    counts, is_pull = run.ledger.counts[source.step], run.ledger.flow.is_load
    if CHECKED not in counts:
        return records >= RECORDS_MIN or (is_renamed and is_pull)
    # A later page or file may still have the field.
    is_page = source.is_in_loop and records > 1
    return is_page and is_renamed and is_pull and field_counts.is_always_absent(counts, field)
