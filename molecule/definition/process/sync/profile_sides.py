"""Apply what a profile declares to the sides of a record type that name its `record`."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, Self, cast

from molecule.component.conversions.declared_values import DeclaredValues, has_own_type
from molecule.component.sync.converting_side import ConvertingSide
from molecule.component.sync.declaration import FieldDeclaration, RecordDeclaration
from molecule.component.sync.empty_values import Spelling
from molecule.component.sync.field_rules import declared_traits
from molecule.component.sync.sides import SyncSide
from molecule.definition.imported.profile_references import ExpandedSide, ProfileReferences
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.sync.links import SIDE_NAMES, WriteKind

_ALTERNATIVES: Final = {
    WriteKind.CREATE: "add `create: false` to this side",
    WriteKind.UPDATE: "make this side the `owner` of its fields, or declare an `update` request",
    WriteKind.DELETE: "choose another policy in `deletes`, or declare a `delete` request",
}


@dataclass(slots=True)
class ProfileSides:
    """One record type, in whose `node` each `record` is replaced by the profile's settings."""

    node: YamlNode
    sides: dict[tuple[str, int], ExpandedSide] = field(default_factory=dict)
    """The expanded sides by the name of their children, or "", and by side."""

    @classmethod
    def of(
        cls,
        references: ProfileReferences,
        node: YamlNode,
        connectors: Sequence[str | None],
        where: str,
    ) -> Self | None:
        """Expand a record type and its children. Returns None after an error."""
        result, errors = cls(node), len(references.reader.findings.errors)

        def expanded(holder: YamlNode, child: str, here: str) -> YamlNode:
            items = dict(holder.items)
            for side, name in enumerate(SIDE_NAMES):
                own = items.get(name)
                if own and child and (parent := result.sides.get(("", side))):
                    own = parent.lines(own)
                # Another connector's side may have a setting with this name.
                if own and "record" in own.items and _may_refer(references, own, connectors[side]):
                    at = f"{here}.{name}"
                    if one := references.side(own, connectors[side], at, is_child=bool(child)):
                        result.sides[child, side], items[name] = one, one.node
            return replace(holder, items=items)

        result.node = expanded(node, "", where)
        if children := node.items.get("children"):
            lists = {k: expanded(x, k, f"{where}.children.{k}") for k, x in children.items.items()}
            result.node.items["children"] = replace(children, items=lists)
        return result if len(references.reader.findings.errors) == errors else None

    def with_spellings(
        self, fields: Sequence[FieldDeclaration], child: str = ""
    ) -> tuple[FieldDeclaration, ...]:
        """Give each field the profile's spellings of decimals and, unless it has one, "nothing"."""

        def spelling(one: FieldDeclaration, side: int) -> Spelling | None:
            declared = self._declared(one, child, side)
            if one.empty[side] is not None or not declared:
                return one.empty[side]
            if "empty" in declared:
                return Spelling(declared["empty"])
            return Spelling() if declared.get("type") == "boolean" else None

        def quotes(one: FieldDeclaration, side: int) -> bool:
            expanded = self.sides.get((child, side))
            is_typed = bool(one.ref) or has_own_type(self._declared(one, child, side))
            return expanded is not None and expanded.quotes_decimals and not is_typed

        return tuple(
            replace(
                one,
                empty=(spelling(one, 0), spelling(one, 1)),
                quotes_decimals=(quotes(one, 0), quotes(one, 1)),
            )
            for one in fields
        )

    def check_writes(
        self,
        reader: ValueReader,
        record: RecordDeclaration,
        side: int,
        kinds: Collection[WriteKind],
        where: str,
    ) -> bool:
        """Return whether the application can take a side's writes. Otherwise report why not."""
        errors = len(reader.findings.errors)
        lists = {"": record.fields, **{one.rule.name: one.fields for one in record.children}}
        if expanded := self.sides.get(("", side)):
            for kind in sorted(expanded.lacks.intersection(kinds)):
                what = f"{expanded.reference} has no {kind} request, which this sync needs"
                reader.report(expanded.node, where, what, _ALTERNATIVES[kind])
            for name in sorted(record.sides[side].unread):
                if expanded.fields.get(name, {}).get("read_only"):
                    what = f"`{name}` of {expanded.reference} is read-only"
                    hint = "remove it from `on_create` or `deletes`"
                    reader.report(expanded.node, where, what, hint)
        for child, fields in lists.items() if kinds else ():
            for one in fields:
                is_written = one.written_as[side] and one.owner != side and not one.is_identifier
                if is_written and self._declared(one, child, side).get("read_only"):
                    own = self.sides[child, side]
                    what = f"`{one.written_as[side]}` of {own.reference} is read-only"
                    hint = f"remove the field {one.name}, or give it `owner: {SIDE_NAMES[side]}`"
                    reader.report(own.node, where, what, hint)
        return len(reader.findings.errors) == errors

    def with_types(self, application: SyncSide, side: int) -> SyncSide:
        """Return a side that knows the declared types of its fields, and converts their values."""
        traits = {
            name: one
            for (child, at), expanded in self.sides.items()
            if at == side
            for name, one in declared_traits(expanded.fields, child).items()
        }
        if traits:
            application.field_traits = {**traits, **application.field_traits}
        lists = {
            child: declared
            for (child, at), expanded in self.sides.items()
            if at == side and (declared := DeclaredValues(expanded.fields))
        }
        if not lists:
            return application
        own = lists.pop("", DeclaredValues({}))
        return cast("SyncSide", ConvertingSide(application, own, lists))

    def _declared(self, one: FieldDeclaration, child: str, side: int) -> Mapping[str, Any]:
        expanded = self.sides.get((child, side))
        name = one.written_as[side] or one.read[side].name
        return expanded.fields.get(name, {}) if expanded else {}


def _may_refer(references: ProfileReferences, side: YamlNode, connector: str | None) -> bool:
    name = side.items["record"].text.partition(".")[0]
    return connector in ("http", "odata") or name in references.profiles
