"""Decide which fields of `on_create` and `deletes.set` a sync checks after their write."""

from molecule.component.sync.declaration import RecordDeclaration
from molecule.component.sync.rules import FurtherFields
from molecule.component.sync.sides import SyncSide
from molecule.definition.process.sync.profile_sides import ProfileSides
from molecule.definition.syntax.findings import did_you_mean
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.sync.links import SIDE_NAMES, WriteKind


def read(
    reader: ValueReader,
    record: RecordDeclaration,
    side: int,
    cls: type[SyncSide],
    item: ProfileSides,
    *,
    where: str,
) -> FurtherFields:
    """Return a side's fields without those that its `write_only` or its profile exempts."""
    declared, rules = record.sides[side], record.rules
    on_create = declared.on_create.items if declared.on_create else ()
    initial = {name.removesuffix("[]") for name in on_create}
    marks = set(rules.on_delete[1 - side].values)
    known = item.sides["", side].fields if ("", side) in item.sides else {}
    exempt = {name for name, one in known.items() if one.get("write_only")}
    if node := item.node.items[SIDE_NAMES[side]].items.get("write_only"):
        names = set(reader.texts(node, f"{where}.write_only") or ())
        for name in sorted(names - initial - marks):
            what = f"{name} is not a field of `on_create` or `deletes.set`"
            hint = did_you_mean(name, initial | marks) or "remove it"
            reader.report(node, f"{where}.write_only", what, hint)
        exempt |= names
    mapped = {one.written_as[side] for one in record.fields}
    # An application that lists its fields refuses an unknown one, and may not let it be read.
    has_names = cls.names_fields(item.node.items[SIDE_NAMES[side]].items)

    def checked(names: set[str]) -> dict[str, bool]:
        kept = (k for k in sorted(names) if exempt.isdisjoint((k, k.partition(".")[0])))
        return {k: not (has_names or k in known or k in mapped) for k in kept}

    # Own steps decide what becomes of a value.
    creates = rules.may_create(side) and WriteKind.CREATE not in declared.steps
    return {
        WriteKind.CREATE: checked(initial - mapped) if creates else {},
        WriteKind.MARK: {} if WriteKind.UPDATE in declared.steps else checked(marks),
    }
