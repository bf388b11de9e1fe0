"""List the records that request bodies write, from the declaration of their step."""

from collections.abc import Iterator, Sequence
from itertools import repeat
from typing import Any

from molecule.component.contract import Request
from molecule.component.writes import WrittenRecord
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import OrderedWrite
from molecule.model.effect import WriteKind
from molecule.worker.write_order import record_versions
from molecule.worker.write_order.write_entries import CHILD, Fields, Records, checksum


def of_rows(plan: OrderedWrite, bodies: Rows, documents: list[str]) -> Records:
    """Return the records of a batch."""
    if not plan.is_tabular or bodies.columns is None:
        return of_requests(plan, [Request("", one) for one in bodies.values()], documents)
    result, count = Records(), len(bodies)
    columns = {name.casefold(): one for name, one in bodies.columns.items()}
    for key, fields in _keys(plan, tuple(columns)):
        keys = zip(*(columns[name].values for name in key), strict=True)
        result.add_keys(f"{plan.target} {key}", list(keys), is_loose=True)
        result.documents += documents
        result.fields += [fields] * count
        result.values += [()] * count
        result.rows += zip(range(count), repeat(0))
        if plan.version_column:
            cells = columns[plan.version_column].values if count else ()
            result.versions += [record_versions.parsed(plan, one) for one in cells]
    return result


def of_requests(plan: OrderedWrite, requests: Sequence[Request], documents: list[str]) -> Records:
    """Return the records of one request for each document."""
    if plan.is_tabular:
        return _of_tables(plan, [one.body for one in requests], documents)
    declared = plan.step.writes.records or (lambda _: [WrittenRecord(plan.step.path)])
    result = of_declared(plan, [list(declared(one)) for one in requests], documents)
    items = plan.step.writes.items
    if items and (positions := items.positions(requests[0].body)):
        # These are the ids of the items' dead letters, which a redrive compares.
        result.documents[: len(positions)] = [f"{documents[0]}.{one}" for one in positions]
    return result


def of_declared(
    plan: OrderedWrite, declared: Sequence[Sequence[WrittenRecord]], documents: list[str]
) -> Records:
    """Return the records that each document has named."""
    result = Records()
    result.add_keys(plan.target, [(one.key,) for own in declared for one in own], is_loose=False)
    for at, (document, own) in enumerate(zip(documents, declared, strict=True)):
        for member, record in enumerate(own):
            result.documents.append(document)
            result.fields.append(None if plan.is_opaque else record.fields)
            result.values.append([checksum(one) for one in record.values])
            result.rows.append((at, member))
    return result


def _of_tables(plan: OrderedWrite, bodies: Sequence[Any], documents: list[str]) -> Records:
    result = Records()
    for at, (document, body) in enumerate(zip(documents, bodies, strict=True)):
        for member, row in enumerate(body if isinstance(body, list) else (body,)):
            cells = {name.casefold(): value for name, value in row.items()}
            for key, fields in _keys(plan, tuple(cells)):
                values = tuple([cells[name] for name in key])
                result.add_keys(f"{plan.target} {key}", [values], is_loose=True)
                result.documents.append(document)
                result.fields.append(fields)
                result.values.append(())
                if plan.version_column:
                    result.versions.append(record_versions.parsed(plan, cells[plan.version_column]))
                result.rows.append((at, member))
    return result


def _keys(plan: OrderedWrite, names: tuple[str, ...]) -> Iterator[tuple[list[str], Fields]]:
    """Yield the columns of each key that a row with these columns has, and what it sets."""
    # A batch from which no row was selected still has the columns of its input.
    if plan.key and plan.key.issubset(names):
        fields = () if plan.step.writes.kind is WriteKind.DELETE else names
        yield sorted(plan.key), None if plan.is_opaque else fields
    if plan.parent_key and plan.parent_key.issubset(names):
        yield sorted(plan.parent_key), None if plan.is_opaque else CHILD
