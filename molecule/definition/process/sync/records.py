"""Parse the record types of a sync, and create their sides."""

import re
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, replace
from graphlib import CycleError, TopologicalSorter
from itertools import chain, product
from typing import Final

from molecule.component.capabilities import sync_side_of
from molecule.component.conversions.declared_values import TypedDecimals
from molecule.component.registry import Registry
from molecule.component.spec import Field
from molecule.component.sync.declaration import (
    PARTIAL_LIST,
    RecordDeclaration,
    SideDeclaration,
    SyncDeclaration,
    digest,
)
from molecule.component.sync.readers import ValueSource
from molecule.component.sync.sides import SideFields, SyncSide
from molecule.definition.imported.profile_references import ProfileReferences
from molecule.definition.process.model import StepNode
from molecule.definition.process.sync import checks, empty_values, further_fields, policies
from molecule.definition.process.sync.children import ChildrenParser, add_to_side
from molecule.definition.process.sync.fields import (
    FieldParser,
    fields_read,
    searched_as,
    value_source,
)
from molecule.definition.process.sync.profile_sides import ProfileSides
from molecule.definition.syntax.findings import did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.errors import InvalidConfig
from molecule.model.sync.links import SIDE_NAMES, TARGET, WriteKind

_NAME: Final = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,62}")
_ON_CREATE: Final = {"on_create": Field.mapping("Further values of a new record.", required=False)}
_KINDS: Final = (WriteKind.CREATE, WriteKind.UPDATE, WriteKind.DELETE)


@dataclass(frozen=True, slots=True)
class SyncParser:
    """Parses one sync. Without `connections`, the settings of its sides are not checked."""

    reader: ValueReader
    registry: Registry
    connections: Mapping[str, str] | None
    parse_steps: Callable[[YamlNode, str], tuple[StepNode, ...]]
    references: ProfileReferences

    def read(self, node: YamlNode, where: str) -> SyncDeclaration | None:
        """Return the declaration of a step that has its required fields, or None if invalid."""
        reader, listed, here = self.reader, node.items["records"], f"{where}.records"
        errors = len(reader.findings.errors)
        checks.check_step(reader, node, where)
        connections = (node.items["source"].text, node.items["target"].text)
        classes = [self._side_class(node.items[name], f"{where}.{name}") for name in SIDE_NAMES]
        if reader.is_map(listed, here) and not listed.items:
            reader.report(listed, here, "must contain at least one record type")
        records = {}
        connectors = [(self.connections or {}).get(name) for name in connections]
        for name, written in listed.items.items():
            for side in (at for at, connector in enumerate(connectors) if connector == "http"):
                checks.check_placeholders(reader, written, side, f"{here}.{name}")
            item = ProfileSides.of(self.references, written, connectors, f"{here}.{name}")
            record = self._record(name, item, f"{here}.{name}", listed.items) if item else None
            if item is None or record is None:
                continue
            record = self._with_creates(record, classes, item.node, f"{here}.{name}")
            for side, cls in enumerate(classes):
                if cls is not None:
                    self._create_side(record, side, cls, item, f"{here}.{name}")
            sides = [one.application for one in record.sides if one.application]
            stable = [one.stable_identity or one.identity for one in sides]
            known = product(*((one.identity, *one.former_identities) for one in sides))
            unfiltered = (one.collection or own for one, own in zip(sides, stable, strict=True))
            rules = replace(
                record.rules,
                identity=digest(connections, *(one.identity for one in sides)),
                stable_identity=digest(connections, *stable),
                former_identities=frozenset(digest(connections, *one) for one in known),
                collection=digest(connections, *unfiltered),
                connections=connections,
            )
            records[name] = replace(record, rules=rules)
        if len(reader.findings.errors) > errors:
            return None
        return SyncDeclaration(connections, _parents_first(records))

    def _side_class(self, node: YamlNode, where: str) -> type[SyncSide] | None:
        name, known = node.text, self.connections
        if known is None:
            return None
        if name not in known:
            hint = did_you_mean(name, known) or f"create connections/{name}.yaml"
            self.reader.report(node, where, f"unknown connection {name}", hint)
            return None
        connectors = self.registry.connectors
        connector = connectors.get(known[name])
        side = sync_side_of(connector.build) if connector else None
        if side is None:
            offered = sorted(type_ for type_, one in connectors.items() if sync_side_of(one.build))
            what = f"the {known[name]} connector of {name} cannot be a side of a sync"
            self.reader.report(node, where, what, f"use one of: {', '.join(offered)}")
        return side

    def _record(
        self, name: str, item: ProfileSides, where: str, names: Collection[str]
    ) -> RecordDeclaration | None:
        reader, node, errors = self.reader, item.node, len(self.reader.findings.errors)
        if not reader.is_map(node, where):
            return None
        if not _NAME.fullmatch(name):
            hint = "use at most 63 letters, digits, - and _, starting with a letter"
            reader.report(node, where, f"{name!r} is not a valid name for a record type", hint)
        known = (*SIDE_NAMES, "match", "fields", "children", *policies.NAMES)
        reader.reject_unknown_fields(node, known, where)
        rules = replace(policies.read(reader, name, node, where), mapping=digest(node.plain()))
        fields = FieldParser(reader, names, rules.is_two_way).read(node, where)
        children = ChildrenParser(reader, names, rules.is_two_way).read(node, fields, where)
        spellings = empty_values.of_sides(reader, node, where)
        fields = empty_values.inherited(item.with_spellings(fields), spellings)
        children = tuple(
            replace(
                one,
                fields=empty_values.inherited(
                    item.with_spellings(one.fields, one.rule.name), spellings
                ),
            )
            for one in children
        )
        source, target = (self._side(node, side, where) for side in SIDE_NAMES)
        if source is None or target is None or len(reader.findings.errors) > errors:
            return None
        if unknown := set(rules.similar) - {one.name for one in fields if not one.ref}:
            what = f"{min(unknown)} is not among `fields`, or is a reference"
            hint = did_you_mean(min(unknown), [one.name for one in fields if not one.ref])
            reader.report(node.items["similar"], f"{where}.similar", what, hint)
        record = RecordDeclaration(
            rules, fields, (source, target), "environment" in reader.engine.read, children
        )
        checks.check_variables(reader, [*_sources(record, 0), *_sources(record, 1)], node, where)
        return record

    def _side(self, record: YamlNode, name: str, parent: str) -> SideDeclaration | None:
        reader, node, where = self.reader, record.items.get(name), f"{parent}.{name}"
        if node is None:
            hint = "describe where this side keeps the records, such as {table: NAME}"
            reader.report(record, parent, f"{name} is missing", hint)
        if node is None or not reader.is_map(node, where):
            return None
        steps = {}
        if (own := node.items.get("steps")) and reader.is_map(own, f"{where}.steps"):
            reader.reject_unknown_fields(own, _KINDS, f"{where}.steps")
            for kind in filter(own.items.__contains__, _KINDS):
                steps[kind] = self.parse_steps(own.items[kind], f"{where}.steps.{kind}")
                checks.check_own_steps(
                    reader, steps[kind], own.items[kind], f"{where}.steps.{kind}"
                )
        config = reader.config(node, _ON_CREATE, where)
        when = value_source(reader, node.items.get("when"), f"{where}.when")
        return SideDeclaration(when, config.anything("on_create") if config else None, steps)

    def _with_creates(
        self,
        record: RecordDeclaration,
        classes: list[type[SyncSide] | None],
        item: YamlNode,
        parent: str,
    ) -> RecordDeclaration:
        """Apply each side's `create: false`."""
        creates = [True, True]
        for side, cls in enumerate(classes):
            node, where = item.items[SIDE_NAMES[side]], f"{parent}.{SIDE_NAMES[side]}.create"
            if not _has_create_switch(node, cls):
                continue
            creates[side] = self.reader.boolean(node.items["create"], where) is not False
            declared = record.sides[side]
            creating = {
                "on_create": declared.on_create is not None,
                "steps.create": WriteKind.CREATE in declared.steps,
                "deletes: recreate": record.rules.on_delete[side].action == "recreate",
            }
            for name in filter(creating.get, () if creates[side] else creating):
                what = f"`{name}` cannot apply to a side on which no record is created"
                self.reader.report(node.items["create"], where, what, "remove one of them")
        return replace(record, rules=replace(record.rules, creates=(creates[0], creates[1])))

    def _create_side(
        self,
        record: RecordDeclaration,
        side: int,
        cls: type[SyncSide],
        expanded: ProfileSides,
        parent: str,
    ) -> None:
        reader, declared, item = self.reader, record.sides[side], expanded.node
        node, where = item.items[SIDE_NAMES[side]], f"{parent}.{SIDE_NAMES[side]}"
        if _has_create_switch(node, cls):
            node = replace(node, items=dict(node.items), keys=dict(node.keys))
            del node.items["create"], node.keys["create"]
        allowed = (*cls.settings, *_ON_CREATE, "when", "steps", "empty", "write_only")
        reader.reject_unknown_fields(node, allowed, where)
        if (config := reader.config(node, cls.settings, where)) is None:
            return
        read, declared.required = fields_read(_sources(record, side))
        if read is not None and record.rules.keep_history_ms:  # A mark replaces these values.
            read |= {name.partition(".")[0] for name in record.rules.on_delete[1 - side].values}
        searched = {one.name: searched_as(one, side) for one in record.fields}
        matched = tuple(searched.get(name, "") for name in record.rules.match)
        writes = {k: v for k, v in _writes(record, side).items() if k not in declared.steps}
        mapped = {one.written_as[side] for one in record.fields}
        declared.unread = frozenset().union(*writes.values()) - mapped
        declared.further = further_fields.read(reader, record, side, cls, expanded, where=where)
        if (profile := expanded.sides.get(("", side))) and profile.quotes_decimals:
            declared.decimals = TypedDecimals("string", profile.fields)
        declared.required |= declared.expected_of(WriteKind.CREATE)
        if read is not None:
            expected = declared.expected_of(WriteKind.CREATE) | declared.expected_of(WriteKind.MARK)
            read |= {name.partition(".")[0] for name in expected}
        fields = SideFields(
            None if declared.steps else read,  # The steps may read any field of `current`.
            frozenset(name for names in writes.values() for name in names),
            matched if all(matched) else (),
            frozenset(writes),
        )
        whole = add_to_side(reader, record, side, cls, fields, item=item, parent=parent)
        if whole is None or not expanded.check_writes(reader, record, side, fields.kinds, where):
            return
        try:
            declared.application = expanded.with_types(cls(config, whole), side)
        except InvalidConfig as error:
            reader.report(node.items.get(str(error.facts.get("field")), node), where, error.message)
        if record.may_double(side):
            with reader.findings.admission():
                reader.report(node, where, *PARTIAL_LIST)


def _has_create_switch(side: YamlNode, cls: type[SyncSide] | None) -> bool:
    """Return whether `create` turns creates on or off, and is not a setting of the connector."""
    if (node := side.items.get("create")) is None:
        return False
    if cls is not None and "create" not in cls.settings:
        return True
    is_request = cls is None or cls.settings["create"].parts is not None
    return is_request and isinstance(node.value, bool)


def _sources(record: RecordDeclaration, side: int) -> list[ValueSource]:
    """Return everything that is evaluated on a side's records."""
    sources = [record.sides[side].when, *(one.read[side] for one in record.fields)]
    if side == TARGET:
        sources += (one.back for one in record.fields)
    if further := record.sides[1 - side].on_create:
        sources += (ValueSource(expression=one) for one in further.items.values())
    return [one for one in sources if one is not None]


def _writes(record: RecordDeclaration, side: int) -> dict[WriteKind, set[str]]:
    """Return the fields of each kind of write that a side may receive."""
    rules, further = record.rules, record.sides[side].on_create
    deletion, writes = rules.on_delete[1 - side], {}
    every = {one.written_as[side] for one in record.fields} - {""}
    edited = {one.written_as[side] for one in record.fields if one.owner != side} - {""}
    if rules.may_create(side):
        initial = {name.removesuffix("[]") for name in (further.items if further else ())}
        writes[WriteKind.CREATE] = (every if rules.is_two_way else edited) | initial
    if edited or deletion.values:
        writes[WriteKind.UPDATE] = edited.union(deletion.values)
    if deletion.action == "delete":
        writes[WriteKind.DELETE] = set()
    return writes


def _parents_first(records: Mapping[str, RecordDeclaration]) -> tuple[RecordDeclaration, ...]:
    parents = {
        name: sorted(
            {one.ref for one in chain(record.fields, *(x.fields for x in record.children))}
            & (records.keys() - {name})
        )
        for name, record in records.items()
    }
    while True:
        try:
            return tuple(records[name] for name in TopologicalSorter(parents).static_order())
        except CycleError as error:
            # The type that is declared first goes first. Each record still waits for its parents.
            cycle = error.args[1]
            first = min(cycle, key=list(records).index)
            parents[first] = [name for name in parents[first] if name not in cycle]
