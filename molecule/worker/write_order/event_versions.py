"""Apply the version of a trigger's event to the records that its execution writes.

A write is compared only with earlier events of the same source record, field by field.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from hashlib import blake2b
from typing import Any

from molecule.definition.process.model import OrderedWrite
from molecule.model.records import field_versions
from molecule.model.records.write_claims import DIGEST_BYTES
from molecule.wire.v1.write_log_pb2 import RecordVersion
from molecule.worker.write_order import record_versions
from molecule.worker.write_order.decisions import Action, Verdict
from molecule.worker.write_order.write_entries import CHILD, Records


def assign(plan: OrderedWrite, records: Records, event: Mapping[str, Any]) -> None:
    """Give the records the event's version. An event without one is ordered by its arrival."""
    if plan.event_scope is None or event.get("version") in (None, ""):
        return
    records.versions = [record_versions.parsed(plan, event["version"])] * len(records.digests)
    if plan.event_scope:
        source = f"{plan.event_scope}\0{event.get('key')}".encode(errors="surrogatepass")
        records.source = blake2b(source, digest_size=DIGEST_BYTES).hexdigest()


def to_claim(parts: Sequence[tuple[OrderedWrite, Records]]) -> list[RecordVersion]:
    """Return the versions that a request must store, with the fields that an event sets."""
    fields, whole = defaultdict[bytes, set[str]](set), set[bytes]()
    for plan, records in parts:
        count = len(records.versions) if plan.event_scope is not None else 0
        for at, name in enumerate(record_versions.names_of(records, range(count))):
            if own := _fields(plan, records, at):
                fields[name] |= own
            else:
                whole.add(name)
    newest = record_versions.newest(records for plan, records in parts if plan.stores_versions)
    return [
        RecordVersion(
            record=name,
            version=version,
            fields=field_versions.digests(() if name in whole else fields[name]),
        )
        for name, version in newest.items()
    ]


def narrowed(
    plan: OrderedWrite, records: Records, older: dict[int, Verdict], stored: Mapping[bytes, str]
) -> dict[int, Verdict]:
    """Keep, of each older record, the fields that no newer event has set."""
    if plan.event_scope is None:
        return older
    declared, result = plan.step.writes, {}
    can_narrow = plan.can_skip if plan.is_tabular else declared.without_fields or declared.items
    for (at, verdict), name in zip(
        older.items(), record_versions.names_of(records, older), strict=True
    ):
        own = _fields(plan, records, at)
        replaced = field_versions.newer_fields(stored[name], records.versions[at], own)
        if replaced == own:
            result[at] = verdict
        elif replaced:
            action = Action.NARROW if can_narrow else Action.REFUSE
            result[at] = verdict._replace(action=action, replaced=replaced)
    return result


def _fields(plan: OrderedWrite, records: Records, at: int) -> frozenset[str]:
    """Return the fields that a record sets, or none if it stands for the whole record."""
    fields = frozenset(() if records.fields[at] == CHILD else records.fields[at] or ())
    return fields - plan.key or fields
