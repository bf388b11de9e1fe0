"""Find the source version of each record of a request, and decide which records are older."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from molecule.definition.process.model import OrderedWrite
from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.expression.nothing import NOTHING
from molecule.model.document import Document
from molecule.model.effect import WriteKind
from molecule.model.records import source_versions
from molecule.worker.write_order.decisions import Action, Verdict
from molecule.worker.write_order.write_entries import Records


def parsed(plan: OrderedWrite, value: object) -> str:
    """Return the version of one record. It is "" only if the target alone can judge the value."""
    if not (version := source_versions.parse(value)) and plan.stores_versions:
        reason = source_versions.why_invalid(None if value is NOTHING else value)
        raise data_error(f"source_version: {reason}", field=source_versions.FIELD)
    is_deletion = (
        bool(version) and plan.step.writes.kind is WriteKind.DELETE and not plan.is_refilled
    )
    return source_versions.of_deletion(version) if is_deletion else version


def evaluate(
    plan: OrderedWrite,
    records: Records,
    documents: Sequence[tuple[Document, Names]],
    body: Any = None,
) -> None:
    """Give the records the versions that the step's expression finds in their documents.

    With the `body` of a request for a list, each record has the version of its own element.
    """
    if (expression := plan.step.source_version) is None:
        return
    items = plan.step.writes.items
    positions = items.positions(body) if items and body is not None else ()
    for at, member in records.rows:
        document, names = documents[at]
        if positions and isinstance(document.value, list):
            document = replace(document, value=document.value[positions[member]])
        records.versions.append(parsed(plan, expression.value(document, names)))
    if plan.takes_list:
        # The rows of one record replace it together, so all have the version of the newest.
        highest = newest([records])
        records.versions = [highest[name] for name in _names(records)]


def names_of(records: Records, indexes: Iterable[int]) -> list[bytes]:
    """Return the names under which the cluster keeps the versions of these records."""
    source = f" {records.source}" if records.source else ""
    return [records.digests[at] + (records.spellings[at] + source).encode() for at in indexes]


def newest(each: Iterable[Records]) -> dict[bytes, str]:
    """Return the highest version of each record, by its name."""
    highest: dict[bytes, str] = {}
    for records in each:
        for name, version in zip(_names(records), records.versions, strict=True):
            if version and source_versions.may_replace(highest.get(name, ""), version):
                highest[name] = version
    return highest


def verdicts(
    parts: Sequence[tuple[OrderedWrite, Records]], stored: Mapping[bytes, str]
) -> list[dict[int, Verdict]]:
    """For each part of a request, find the records that are older than one written before them."""
    # The rows of several steps are written in the order of their documents.
    rows = sorted(
        (records.rows[at], number, at, name)
        for number, (plan, records) in enumerate(parts)
        if plan.stores_versions
        for at, name in enumerate(_names(records))
    )
    current, older = dict(stored), [dict[int, Verdict]() for _ in parts]
    for _, number, at, name in rows:
        plan, records = parts[number]
        known, version = current.get(name, ""), records.versions[at]
        if source_versions.may_replace(known, version):
            current[name] = version
        elif source_versions.are_comparable(known, version):
            action = Action.SKIP if plan.can_skip else Action.REFUSE
            older[number][at] = Verdict(action, "", is_older=True)
        else:
            raise data_error(
                f"source_version: the version of the record {' '.join(map(str, records.keys[at]))} "
                f"is {source_versions.kind_of(version)}, but its last one was "
                f"{source_versions.kind_of(known)}; give all of its writes the same kind, or "
                "start again under a new name with `record_key`",
                field=source_versions.FIELD,
            )
    return older


def _names(records: Records) -> list[bytes]:
    return names_of(records, range(len(records.versions)))
