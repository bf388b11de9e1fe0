"""Parse the `children` of a record type, and find what they read and write on each side."""

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from typing import Final

from molecule.component.spec import Field
from molecule.component.sync.children import ChildRule
from molecule.component.sync.declaration import (
    ChildDeclaration,
    FieldDeclaration,
    RecordDeclaration,
)
from molecule.component.sync.line_lists import PLAIN_FIELD, LineList
from molecule.component.sync.readers import ValueSource
from molecule.component.sync.sides import SideFields, StoredChildren, SyncSide
from molecule.definition.process.sync import checks
from molecule.definition.process.sync.fields import (
    FieldParser,
    fields_read,
    searched_as,
    value_source,
)
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.sync.links import SIDE_NAMES, SIDES, SOURCE, TARGET, WriteKind

_NAME: Final = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,62}")
_OWN_IDS: Final = "own_ids"
_OWNER: Final = {
    "owner": Field.choice("The side that adds and removes.", (*SIDE_NAMES, "both"), required=False)
}
_NESTED: Final = {
    "field": Field.text("The field that holds the list."),
    "id": Field.text("The field that holds a line's own ID.", default="id"),
    "omits_empty": Field.boolean("Whether a record without lines lacks the field."),
    "objects": Field.boolean("Whether a line with only the field `value` is an object."),
}


@dataclass(frozen=True, slots=True)
class ChildrenParser:
    """Parses the lists of children of one record type."""

    reader: ValueReader
    record_types: Collection[str]
    is_two_way: bool

    def read(
        self, record: YamlNode, fields: Collection[FieldDeclaration], parent: str
    ) -> tuple[ChildDeclaration, ...]:
        """Return the valid entries of `children`. `fields` are those of the record itself."""
        node, where = record.items.get("children"), f"{parent}.children"
        if node is None or not self.reader.is_map(node, where):
            return ()
        taken = {one.name.partition("[")[0] for one in fields}
        written = [{one.written_as[side] for one in fields} for side in SIDES]
        children = []
        for name, item in node.items.items():
            here = f"{where}.{name}"
            if not _NAME.fullmatch(name) or name in taken:
                hint = "use letters, digits, - and _, and a name that `fields` does not have"
                self.reader.report(item, here, f"{name!r} is not a valid name for children", hint)
            elif self.reader.is_map(item, here) and (child := self._child(name, item, here)):
                children.append(child)
                for side, own in enumerate(child.rule.lists):
                    if own.name in written[side]:
                        what = f"`{own.name}` is already mapped at the {SIDE_NAMES[side]}"
                        self.reader.report(item, here, what, "map it only once")
                    written[side].add(own.name)
        return tuple(children)

    def _child(self, name: str, node: YamlNode, where: str) -> ChildDeclaration | None:
        reader, errors = self.reader, len(self.reader.findings.errors)
        reader.reject_unknown_fields(node, (*SIDE_NAMES, "match", "fields", *_OWNER), where)
        match, config = node.items.get("match"), reader.config(node, _OWNER, where)
        if match is None or not (match.items or match.text == _OWN_IDS):
            hint = (
                "name the fields that identify a line within its record, such as "
                f"`match: {{sku: sku}}`, or write `match: {_OWN_IDS}` if each side assigns IDs"
            )
            reader.report(match or node, where, "match is missing", hint)
        if match is None or config is None or len(reader.findings.errors) > errors:
            return None
        owners = {"source": SOURCE, "target": TARGET, None: None if self.is_two_way else SOURCE}
        owner = owners.get(config.optional_text("owner"))
        fields = self._fields(node, owner, where)
        source, target = (self._list(name, node, fields, side, where) for side in SIDES)
        if not fields and len(reader.findings.errors) == errors:
            reader.report(node, where, "fields is missing", "name the fields of a line")
        if source is None or target is None or len(reader.findings.errors) > errors:
            return None
        keys = [one for one in fields if one.name in match.items]
        if owner != SOURCE and (computed := [one for one in keys if not one.written_as[SOURCE]]):
            what = f"{computed[0].name} is computed, so no line can be added to the source"
            reader.report(match, f"{where}.match", what, "add `back` and `to`, or `owner: source`")
        assigned_by = _assigning_side(node, keys, (source, target))
        if assigned_by is not None:
            fields = tuple(replace(x, owner=assigned_by) if x in keys else x for x in fields)
        rule = ChildRule(name, (), tuple(match.items), (source, target), owner, assigned_by)
        first, second = (
            value_source(reader, node.items[side].items.get("when"), f"{where}.{side}.when")
            for side in SIDE_NAMES
        )
        child = ChildDeclaration(rule, fields, (first, second))
        checks.check_variables(reader, [*_sources(child, 0), *_sources(child, 1)], node, where)
        return child

    def _fields(
        self, node: YamlNode, owner: int | None, where: str
    ) -> tuple[FieldDeclaration, ...]:
        maps = {k: v for k, v in node.items.items() if k != "match" or v.kind == "map"}
        parser = FieldParser(self.reader, self.record_types, owner != SOURCE)
        fields = parser.read(replace(node, items=maps), where)
        return tuple(
            replace(one, owner=TARGET)
            if owner == TARGET and one.written_as[SOURCE] and not _stated_owner(node, one.name)
            else one
            for one in fields
        )

    def _list(
        self,
        name: str,
        child: YamlNode,
        fields: Collection[FieldDeclaration],
        side: int,
        parent: str,
    ) -> LineList | None:
        reader, where = self.reader, f"{parent}.{SIDE_NAMES[side]}"
        node = child.items.get(SIDE_NAMES[side])
        if node is None or not (node.items or node.text):
            hint = "name the field that holds the list, or describe where the side stores lines"
            reader.report(node or child, parent, f"{SIDE_NAMES[side]} is missing", hint)
            return None
        if node.kind != "map":
            node = YamlNode("map", node.line, node.column, items={"field": node})
        if "field" not in node.items:
            own_id = node.items.get("id") or node.items.get("key")
            place = " ".join(node.items[k].text for k in ("table", "list") if k in node.items)
            return LineList(name, place, is_stored=True, id_field=(own_id and own_id.text) or "id")
        reader.reject_unknown_fields(node, (*_NESTED, "remove", "when"), where)
        removal = node.items.get("remove")
        if (config := reader.config(node, _NESTED, where)) is None or (
            removal and not reader.is_map(removal, f"{where}.remove")
        ):
            return None
        is_plain = {one.written_as[side] for one in fields} - {""} == {PLAIN_FIELD}
        return LineList(
            config.text("field"),
            config.text("field"),
            id_field=config.text("id"),
            is_plain=is_plain and not config.boolean("objects"),
            omits_empty=config.boolean("omits_empty"),
            removal=removal.document_value() if removal else {},
        )


def _stated_owner(child: YamlNode, name: str) -> bool:
    entries = (child.items[k].items.get(name) for k in ("match", "fields") if k in child.items)
    return any(one is not None and "owner" in one.items for one in entries)


def _assigning_side(
    child: YamlNode, keys: Collection[FieldDeclaration], lists: tuple[LineList, LineList]
) -> int | None:
    """Return the declared owner of the whole key, or the source if the key is its line's ID."""
    for side in SIDES if keys else ():
        if all(_stated_owner(child, one.name) and one.owner == side for one in keys):
            return side
    own = lists[SOURCE]
    is_id = own.is_stored and [(x.written_as[SOURCE], x.owner) for x in keys] == [
        (own.id_field, SOURCE)
    ]
    return SOURCE if is_id else None


def _sources(child: ChildDeclaration, side: int) -> Iterator[ValueSource]:
    for one in child.fields:
        yield one.read[side]
        if side == TARGET and one.back:
            yield one.back
    if when := child.when[side]:
        yield when
    if not child.rule.match:
        yield ValueSource(child.rule.lists[side].id_field)


def _line_fields(child: ChildDeclaration, side: int, *, is_two_way: bool) -> SideFields:
    rule, by_name = child.rule, {one.name: one for one in child.fields}
    written = {one.written_as[side] for one in child.fields if one.owner != side} - {""}
    kinds = {WriteKind.UPDATE} if written else set()
    if rule.owner != side:
        kinds.add(WriteKind.DELETE)
    if rule.owner != side or is_two_way:  # A new record gets its lines even from the other side.
        kinds.add(WriteKind.CREATE)
        assigned = rule.match if rule.assigned_by == side else ()
        written |= {
            one.written_as[side]
            for one in child.fields
            if one.name not in assigned and (rule.owner != 1 - side or one.name in rule.match)
        }
    matched = tuple(searched_as(by_name[name], side) for name in rule.match)
    return SideFields(
        fields_read(_sources(child, side))[0],
        frozenset(written - {""}),
        matched if all(matched) else (),
        frozenset(kinds),
    )


def add_to_side(
    reader: ValueReader,
    record: RecordDeclaration,
    side: int,
    cls: type[SyncSide],
    fields: SideFields,
    *,
    item: YamlNode,
    parent: str,
) -> SideFields | None:
    """Return a side's fields with those of its children, or None if it cannot keep them."""
    declared, errors = record.sides[side], len(reader.findings.errors)
    stored, nested, is_written = [], set(), False
    for child in record.children:
        own, line = (
            child.rule.lists[side],
            _line_fields(child, side, is_two_way=record.rules.is_two_way),
        )
        node = item.items["children"].items[child.rule.name].items[SIDE_NAMES[side]]
        where = f"{parent}.children.{child.rule.name}.{SIDE_NAMES[side]}"
        is_written |= bool(line.kinds)
        copied = (x for one in child.fields if one.owner != 1 - side for x in one.required[side])
        required = {f"{own.name}.{one}" for one in copied if one != PLAIN_FIELD}
        declared.required |= required
        declared.in_lines |= required if WriteKind.CREATE in line.kinds else set()
        if not own.is_stored:
            nested |= {own.name} if line.kinds else set()
            declared.required |= set() if own.omits_empty else {own.name}
        elif not cls.child_settings:
            what = f"the {SIDE_NAMES[side]}'s connector cannot store children outside their record"
            hint = "name the field that holds the list, or sync the lines as a record type"
            reader.report(node, where, what, hint)
        elif line.kinds and declared.steps.keys() - {WriteKind.DELETE}:
            what = "a side that writes with its own `steps` can have only nested children"
            reader.report(node, where, what, "remove `steps`, or name the field with the list")
        elif own.name in (fields.read or ()):
            what = f"the mapping also reads a field `{own.name}`"
            reader.report(node, where, what, "give the children another name")
        else:
            reader.reject_unknown_fields(node, (*cls.child_settings, "when"), where)
            if config := reader.config(node, cls.child_settings, where):
                stored.append(StoredChildren(own.name, config, line))
    if len(reader.findings.errors) > errors:
        return None
    names = {one.rule.lists[side].name.partition(".")[0] for one in record.children}
    updates = {WriteKind.UPDATE} - declared.steps.keys() if is_written else set()
    return replace(
        fields,
        read=None if fields.read is None else fields.read | names,
        written=fields.written | nested,
        kinds=fields.kinds | updates,
        children=tuple(stored),
    )
