"""Validate YAML nodes by field kind and build a component's `Config` from them.

Each error is added to the findings with its position, and reading continues so that all errors are
found in one run.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.json_schema import Schema
from molecule.component.sort_key import KINDS, ORDERS, SortKey
from molecule.component.spec import Field, FieldKind
from molecule.config import Limits
from molecule.definition import durations
from molecule.definition.findings import Findings, did_you_mean
from molecule.definition.yaml_guard import Node
from molecule.expression.engine import Engine, Fault
from molecule.expression.expression import Expression, compile_one, nested, together
from molecule.expression.template import Template, compile_template
from molecule.model.credentials import is_reference
from molecule.model.errors import InvalidConfig

_MISSING: Final = object()


@dataclass(frozen=True, slots=True)
class Reader:
    """Reads typed values from YAML nodes and records errors in `findings`.

    Getters return None after recording an error. If `tables` is None, table names are not checked.
    """

    findings: Findings
    engine: Engine
    limits: Limits
    tables: Collection[str] | None = None

    def fault(self, node: Node, where: str, what: str, hint: str = "") -> None:
        """Record an error at the position of `node`."""
        self.findings.add((node.line, node.column), where, what, hint)

    def refused(self, node: Node, where: str, error: InvalidConfig) -> None:
        """Record a component constructor's error, at the field and line it names, if any."""
        name, line = error.facts.get("field"), error.facts.get("line")
        found = node.items.get(name) if isinstance(name, str) else None
        if found is None or not isinstance(line, int):
            self.fault(node, where, error.message)
            return
        # The content of a block scalar starts on the line after its field.
        below = line if found.offset is None and "\n" in found.text else 0
        column = found.column if below == 0 else 1
        self.findings.add((found.line + below, column), f"{where}.{name}", error.message)

    def config(
        self,
        node: Node,
        fields: Mapping[str, Field],
        where: str,
        *,
        paths: Collection[str] = (),
        in_verify: bool = False,
        catches: tuple[tuple[str, ...], ...] = (),
        named: Mapping[str, Config] | None = None,
    ) -> Config | None:
        """Read the declared fields from a map. Return None if any of them is invalid."""
        values: dict[str, Any] = {}
        sound = True
        for name, declared in fields.items():
            found = node.items.get(name)
            at = f"{where}.{name}" if where else name
            if found is None or (found.value is None and found.kind == "scalar"):
                if declared.required:
                    self.fault(node, where, f"{name} is missing", declared.doc)
                    sound = False
                else:
                    values[name] = self._default(declared, at)
                continue
            value = self._field(declared, found, at, name)
            sound = sound and value is not _MISSING
            values[name] = value
        if not sound:
            return None
        return Config(values, paths=paths, in_verify=in_verify, catches=catches, named=named)

    def unknown_fields(
        self,
        node: Node,
        known: Collection[str],
        where: str,
        later: Mapping[str, str] | None = None,
    ) -> None:
        """Report each key that is not `allowed`. Keys in `unsupported` get their own message."""
        for key, place in node.keys.items():
            if key in known:
                continue
            at = f"{where}.{key}" if where else key
            if later and key in later:
                self.findings.add(place, at, f"{key} is not supported in this release", later[key])
            else:
                self.findings.add(place, at, f"unknown field {key}", did_you_mean(key, known))

    def expression(self, node: Node, where: str, name: str) -> Expression | None:
        """Compile an expression. `name` identifies it in run-time errors."""
        if node.kind != "scalar" or node.value is None:
            self.fault(
                node,
                where,
                "must be an expression",
                "write the JSONata expression as one string, in quotes if it starts with [ or {",
            )
            return None
        try:
            return compile_one(node.text, self.engine, field=name)
        except Fault as fault:
            self._bad_expression(node, where, fault)
            return None

    def text(self, node: Node, where: str) -> str | None:
        """Read a plain string, which must not contain `${`."""
        if node.kind != "scalar" or not isinstance(node.value, str):
            self.fault(node, where, f"must be a string, got {_kind(node)}", "put it in quotes")
            return None
        if "${" in node.value:
            self.fault(
                node,
                where,
                "this field does not support ${...} interpolation",
                "write a literal value",
            )
            return None
        return node.value

    def duration(self, node: Node, where: str) -> int | None:
        """Read a duration and return it in milliseconds."""
        found = durations.milliseconds(node.text) if node.kind == "scalar" else None
        if found is None:
            self.fault(
                node,
                where,
                "must be a duration: an integer followed by a unit",
                "for example 250ms, 5s, 30m, 2h or 1d",
            )
        return found

    def choice(self, node: Node, where: str, choices: Collection[str]) -> str | None:
        """Read a string that must be one of `choices`."""
        if node.kind == "scalar" and node.text in choices:
            return node.text
        told = node.text if node.kind == "scalar" else _kind(node)
        hint = did_you_mean(told, choices, or_all=False)
        self.fault(node, where, f"must be one of {', '.join(choices)}; got {told}", hint)
        return None

    def integer(
        self, node: Node, where: str, *, minimum: int | None, maximum: int | None
    ) -> int | None:
        """Read an integer from `minimum` to `maximum`."""
        value = node.value
        if node.kind != "scalar" or not isinstance(value, int) or isinstance(value, bool):
            self.fault(node, where, f"must be an integer, got {_kind(node)}")
            return None
        if (minimum is not None and value < minimum) or (maximum is not None and value > maximum):
            self.fault(node, where, f"must be from {minimum} to {maximum}, got {value}")
            return None
        return value

    def is_map(self, node: Node, where: str) -> bool:
        """Return True if the node is a map. Otherwise record an error and return False."""
        if node.kind != "map":
            self.fault(node, where, f"must be a map, got {_kind(node)}")
        return node.kind == "map"

    def text_map(self, node: Node, where: str) -> dict[str, str] | None:
        """Read a map of names to strings. Numbers and booleans keep their source text."""
        if not self.is_map(node, where):
            return None
        found: dict[str, str] = {}
        for key, item in node.items.items():
            if item.kind != "scalar" or item.value is None:
                self.fault(item, f"{where}.{key}", f"must be a string, got {_kind(item)}")
                return None
            found[key] = item.text
        return found

    def _default(self, declared: Field, where: str) -> Any:
        if declared.default is None:
            return None
        if declared.kind is FieldKind.DURATION:
            return durations.milliseconds(str(declared.default))
        if declared.kind is FieldKind.TEMPLATE:
            return compile_template(declared.default, self.engine, field=where)
        return declared.default

    def _field(self, declared: Field, node: Node, where: str, name: str) -> Any:
        found = self._readers()[declared.kind](declared, node, where, name)
        return _MISSING if found is None else found

    def _readers(self) -> dict[FieldKind, Callable[[Field, Node, str, str], Any]]:
        return {
            FieldKind.EXPRESSION: lambda _, node, at, name: self.expression(node, at, name),
            FieldKind.MAPPING: self._mapping,
            FieldKind.TEMPLATE: lambda _, node, at, name: self._template(node, at, name),
            FieldKind.TEXT: lambda _, node, at, __: self.text(node, at),
            FieldKind.CODE: lambda _, node, at, __: self._code(node, at),
            FieldKind.INTEGER: lambda field, node, at, _: self.integer(
                node, at, minimum=field.minimum, maximum=field.maximum
            ),
            FieldKind.BOOLEAN: lambda _, node, at, __: self._boolean(node, at),
            FieldKind.DURATION: lambda _, node, at, __: self.duration(node, at),
            FieldKind.CHOICE: self._choice,
            FieldKind.KEYS: lambda _, node, at, name: self._keys(node, at, name),
            FieldKind.RULES: lambda _, node, at, name: self._rules(node, at, name),
            FieldKind.SCHEMA: lambda _, node, at, __: self._schema(node, at),
            FieldKind.TEXTS: lambda _, node, at, __: self._texts(node, at),
            FieldKind.TEXT_MAP: lambda _, node, at, __: self.text_map(node, at),
            FieldKind.TABLE: lambda _, node, at, __: self._table(node, at),
            FieldKind.TABLES: lambda _, node, at, __: self._tables(node, at),
            FieldKind.CREDENTIAL: lambda _, node, at, __: self._credential(node, at),
            FieldKind.LAYOUT: lambda _, node, at, __: (
                node.plain() if self.is_map(node, at) else None
            ),
            FieldKind.ANY: lambda _, node, __, ___: node.plain(),
        }

    def _choice(self, declared: Field, node: Node, where: str, name: str) -> str | None:
        del name
        if declared.maximum is None or not isinstance(node.value, int) or node.value is True:
            return self.choice(node, where, declared.choices)
        found = self.integer(node, where, minimum=declared.minimum, maximum=declared.maximum)
        return None if found is None else str(found)

    def _rules(
        self, node: Node, where: str, name: str
    ) -> tuple[tuple[str, Expression | None], ...] | None:
        if node.kind != "list" or not node.elements:
            self.fault(node, where, "must be a non-empty list of {name, that}")
            return None
        found: list[tuple[str, Expression | None]] = []
        for at, item in enumerate(node.elements):
            here = f"{where}[{at}]"
            if not self.is_map(item, here):
                return None
            self.unknown_fields(item, ("name", "that"), here)
            missing = [part for part in ("name", "that") if part not in item.items]
            for part in missing:
                self.fault(
                    item,
                    here,
                    f"{part} is missing",
                    "write each rule as {name: TEXT, that: EXPRESSION}",
                )
            if missing:
                found.append(("", None))
                continue
            title = self.text(item.items["name"], f"{here}.name") or ""
            that = self.expression(item.items["that"], f"{here}.that", f"{name}.{title}")
            found.append((title, that))
        titles = [title for title, _ in found]
        if len(set(titles)) < len(titles):
            self.fault(node, where, "rule names must be unique")
            return None
        return None if any(that is None or not title for title, that in found) else tuple(found)

    def _keys(self, node: Node, where: str, name: str) -> tuple[SortKey, ...] | None:
        if node.kind != "list":
            one = self._key(node, where, name)
            return None if one is None else (one,)
        if not node.elements:
            self.fault(node, where, "must contain at least one sort key")
            return None
        found = [
            self._key(item, f"{where}[{at}]", f"{name}[{at}]")
            for at, item in enumerate(node.elements)
        ]
        sound = tuple(key for key in found if key is not None)
        return sound if len(sound) == len(found) else None

    def _key(self, node: Node, where: str, name: str) -> SortKey | None:
        if node.kind != "map":
            expression = self.expression(node, where, name)
            return None if expression is None else SortKey(expression)
        self.unknown_fields(node, ("by", "order", "as"), where)
        if "by" not in node.items:
            self.fault(
                node, where, "by is missing", "for example {by: EXPRESSION, order: descending}"
            )
            return None
        by = self.expression(node.items["by"], f"{where}.by", name)
        words: dict[str, str | None] = {"order": "ascending", "as": ""}
        for word, choices in (("order", ORDERS), ("as", KINDS)):
            if word in node.items:
                words[word] = self.choice(node.items[word], f"{where}.{word}", choices)
        order, kind = words["order"], words["as"]
        if by is None or order is None or kind is None:
            return None
        return SortKey(by, descending=order == "descending", kind=kind)

    def _schema(self, node: Node, where: str) -> Schema | None:
        try:
            return Schema(node.plain())
        except InvalidConfig as error:
            self.fault(node, where, error.message)
            return None

    def _mapping(self, declared: Field, node: Node, where: str, name: str) -> Any:
        if node.kind == "scalar" and declared.or_expression:
            return self.expression(node, where, name)
        if node.kind != "map" or not node.items:
            self.fault(
                node, where, f"must be a non-empty map of names to expressions, got {_kind(node)}"
            )
            return None
        sound = self._parts(node, where, name, may_nest=declared.or_expression)
        return together(sound, self.engine) if len(sound) == len(node.items) else None

    def _parts(self, node: Node, where: str, name: str, *, may_nest: bool) -> dict[str, Expression]:
        """Compile the entries of a mapping and return the valid ones."""
        found = {}
        for key, item in node.items.items():
            at, called = f"{where}.{key}", f"{name}.{key}"
            is_object = may_nest and item.kind == "map" and item.items
            part = (self._nested if is_object else self.expression)(item, at, called)
            if part is not None:
                found[key] = part
        return found

    def _nested(self, node: Node, where: str, name: str) -> Expression | None:
        sound = self._parts(node, where, name, may_nest=True)
        if len(sound) < len(node.items):
            return None
        try:
            return nested(sound, self.engine, field=name)
        except Fault as fault:
            self._bad_expression(node, where, fault)
            return None

    def _template(self, node: Node, where: str, name: str) -> Template | None:
        try:
            return compile_template(
                node.plain(), self.engine, field=name, braces_max=self.limits.template_braces_max
            )
        except Fault:
            self._bad_texts(node, where, name)
            return None

    def _bad_texts(self, node: Node, where: str, name: str) -> None:
        """Record one error for each string under `node` that is an invalid template."""
        for key, item in node.items.items():
            self._bad_texts(item, f"{where}.{key}", name)
        for at, item in enumerate(node.elements):
            self._bad_texts(item, f"{where}[{at}]", name)
        if node.kind == "scalar":
            try:
                compile_template(
                    node.value, self.engine, braces_max=self.limits.template_braces_max
                )
            except Fault as fault:
                self._bad_expression(node, where, fault)

    def _bad_expression(self, node: Node, where: str, fault: Fault) -> None:
        column = node.column
        if node.offset is not None and fault.position is not None:
            column += node.offset + fault.position
        self.findings.add((node.line, column), where, fault.message, fault.hint)

    def _code(self, node: Node, where: str) -> str | None:
        if node.kind == "scalar" and isinstance(node.value, str):
            return node.value
        self.fault(
            node,
            where,
            f"must be a string, got {_kind(node)}",
            "write the code as a YAML block: | followed by indented lines",
        )
        return None

    def _boolean(self, node: Node, where: str) -> bool | None:
        if node.kind == "scalar" and isinstance(node.value, bool):
            return node.value
        self.fault(node, where, f"must be true or false, got {_kind(node)}")
        return None

    def _texts(self, node: Node, where: str) -> tuple[str, ...] | None:
        items = node.elements if node.kind == "list" else [node]
        found = [self.text(item, f"{where}[{at}]") for at, item in enumerate(items)]
        sound = tuple(item for item in found if item is not None)
        return sound if len(sound) == len(found) else None

    def _table(self, node: Node, where: str) -> str | None:
        name = self.text(node, where)
        if name is not None and self.tables is not None and name not in self.tables:
            hint = did_you_mean(name, self.tables) or f"create tables/{name}.csv"
            self.fault(node, where, f"unknown table {name}", hint)
            return None
        return name

    def _tables(self, node: Node, where: str) -> tuple[str, ...] | None:
        items = node.elements if node.kind == "list" else [node]
        found = [self._table(item, f"{where}[{at}]") for at, item in enumerate(items)]
        sound = tuple(name for name in found if name is not None)
        return sound if len(sound) == len(found) else None

    def _credential(self, node: Node, where: str) -> str | None:
        text = self.text(node, where)
        if text is not None and not is_reference(text):
            hint = "use a credential name, env:NAME or file:PATH"
            self.fault(node, where, "must be a reference to a secret, not the secret itself", hint)
            return None
        return text


def _kind(node: Node) -> str:
    if node.kind != "scalar":
        return "a map" if node.kind == "map" else "a list"
    if node.value is None:
        return "nothing"
    return f"{type(node.value).__name__} {node.text!r}" if len(node.text) < 60 else "a long string"
