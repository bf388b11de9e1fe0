"""Validate YAML nodes by field kind and build a component's `Config` from them.

Each error is added to the findings with its position, and reading continues so that all errors are
found in one run.
"""

import dataclasses
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.keys.key_expressions import as_key, as_keys
from molecule.component.sort_key import KINDS, ORDERS, SortKey
from molecule.component.spec import Field, FieldKind
from molecule.definition.syntax import (
    durations,
    expression_hints,
    literal_types,
    misread_conversions,
    misread_numbers,
    removed_settings,
)
from molecule.definition.syntax.findings import Findings, did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.expression.engine import Engine
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import Expression, Expressions, compile_one, nested
from molecule.expression.places import as_written
from molecule.expression.template import Template, compile_template
from molecule.formats.schemas.json_schema import Schema, refusing_formulas
from molecule.formats.xml import schema as xml_schema
from molecule.formats.xml.stylesheet import load_stylesheet
from molecule.model import error_text
from molecule.model.errors import InvalidConfig
from molecule.model.naming.credential_references import VAULT_PREFIX, is_reference
from molecule.model.settings.limits import Limits

_PARAMETERS_HINT: Final = "write :NAME without quotes, and give its value in `parameters`"
_MISSING: Final = object()


@dataclass(frozen=True, slots=True)
class ValueReader:
    """Reads typed values from YAML nodes and records errors in `findings`.

    Getters return None after recording an error. If `tables` is None, table names are not checked.
    """

    findings: Findings
    engine: Engine
    limits: Limits
    tables: Collection[str] | None = None
    files: Mapping[str, bytes] | None = None
    """The repository's files. If None, a path to an XSD is not checked, and matches nothing."""
    schemas: dict[str, Schema] = dataclasses.field(default_factory=dict)
    """The named schemas that were read."""

    def report(self, node: YamlNode, where: str, what: str, hint: str = "") -> None:
        """Record an error at the position of `node`."""
        self.findings.add((node.line, node.column), where, what, hint)

    def report_invalid_config(self, node: YamlNode, where: str, error: InvalidConfig) -> None:
        """Record a component constructor's error, at the field and line it names, if any."""
        name, line = error.facts.get("field"), error.facts.get("line")
        field_node = node.items.get(name) if isinstance(name, str) else None
        if field_node is None or not isinstance(line, int):
            self.report(node, where, error.message)
            return
        # The content of a block scalar starts on the line after its field.
        line_offset = line if field_node.offset is None and "\n" in field_node.text else 0
        column = field_node.column if line_offset == 0 else 1
        self.findings.add((field_node.line + line_offset, column), f"{where}.{name}", error.message)

    def config(
        self,
        node: YamlNode,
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
        omitted, is_valid = [], True
        for name, declared in fields.items():
            field_node = node.items.get(name)
            at = f"{where}.{name}" if where else name
            if field_node is None or (field_node.value is None and field_node.kind == "scalar"):
                if declared.required:
                    self.report(node, where, f"{name} is missing", declared.doc)
                    is_valid = False
                else:
                    values[name] = self._default(declared, at)
                    omitted += [name]
                continue
            value = self._field(declared, field_node, at, name)
            is_valid = is_valid and value is not _MISSING
            values[name] = value
        if not is_valid:
            return None
        return Config(
            values,
            paths=paths,
            in_verify=in_verify,
            catches=catches,
            named=named,
            limits=self.limits,
            omitted=omitted,
        )

    def reject_unknown_fields(
        self,
        node: YamlNode,
        allowed: Collection[str],
        where: str,
        unsupported: Mapping[str, str] | None = None,
    ) -> None:
        """Report each key that is not `allowed`. Keys in `unsupported` get their own message."""
        for key, position in node.keys.items():
            if key in allowed:
                continue
            at = f"{where}.{key}" if where else key
            if unsupported and key in unsupported:
                self.findings.add(
                    position, at, f"{key} is not supported in this release", unsupported[key]
                )
            elif removed_settings.is_removed(node, key):
                removed_settings.refuse_field(self.findings, position, at, key)
            else:
                self.findings.add(position, at, f"unknown field {key}", did_you_mean(key, allowed))

    def expression(self, node: YamlNode, where: str, name: str) -> Expression | None:
        """Compile an expression. `name` identifies it in run-time errors."""
        if node.kind != "scalar" or node.value is None:
            self.report(
                node,
                where,
                "must be an expression",
                "write the JSONata expression as one string, in quotes if it starts with [ or {",
            )
            return None
        try:
            expression = compile_one(node.text, self.engine, field=name)
        except ExpressionError as error:
            self._report_expression_error(node, where, error)
            return None
        misread_conversions.refuse(node.text, (node.line, node.column), where, self.findings)
        return expression

    def key(self, node: YamlNode, where: str, name: str) -> Expression | None:
        """Like `expression`, for one whose result is stored or sent as a key."""
        expression = self.expression(node, where, name)
        return expression and as_key(expression)

    def text(self, node: YamlNode, where: str) -> str | None:
        """Read a plain string, which must not contain `${`."""
        if node.kind != "scalar" or not isinstance(node.value, str):
            self.report(
                node, where, f"must be a string, got {_describe_node(node)}", "put it in quotes"
            )
            return None
        if "${" in node.value:
            self.report(
                node,
                where,
                "this field does not support ${...} interpolation",
                _PARAMETERS_HINT if where.endswith(".statement") else "write a literal value",
            )
            return None
        return node.value

    def duration(self, node: YamlNode, where: str) -> int | None:
        """Read a duration and return it in milliseconds."""
        duration_ms = durations.milliseconds(node.text) if node.kind == "scalar" else None
        if duration_ms is None:
            self.report(
                node,
                where,
                "must be a duration: an integer followed by a unit",
                "for example 250ms, 5s, 30m, 2h or 1d",
            )
        return duration_ms

    def choice(self, node: YamlNode, where: str, choices: Collection[str]) -> str | None:
        """Read a string that must be one of `choices`."""
        if node.kind == "scalar" and node.text in choices:
            return node.text
        actual = node.text if node.kind == "scalar" else _describe_node(node)
        hint = did_you_mean(actual, choices, or_all=False)
        self.report(node, where, f"must be one of {', '.join(choices)}; got {actual}", hint)
        return None

    def integer(
        self, node: YamlNode, where: str, *, minimum: int | None, maximum: int | None
    ) -> int | None:
        """Read an integer from `minimum` to `maximum`."""
        value = node.value
        if node.kind != "scalar" or not isinstance(value, int) or isinstance(value, bool):
            self.report(node, where, f"must be an integer, got {_describe_node(node)}")
            return None
        if (minimum is not None and value < minimum) or (maximum is not None and value > maximum):
            self.report(node, where, f"must be from {minimum} to {maximum}, got {value}")
            return None
        return value

    def is_map(self, node: YamlNode, where: str) -> bool:
        """Return True if the node is a map. Otherwise record an error and return False."""
        if node.kind != "map":
            self.report(node, where, f"must be a map, got {_describe_node(node)}")
        return node.kind == "map"

    def text_map(self, node: YamlNode, where: str) -> dict[str, str] | None:
        """Read a map of names to strings. Numbers and booleans keep their source text."""
        if not self.is_map(node, where):
            return None
        result: dict[str, str] = {}
        for key, item in node.items.items():
            if item.kind != "scalar" or item.value is None:
                self.report(item, f"{where}.{key}", f"must be a string, got {_describe_node(item)}")
                return None
            result[key] = item.text
        return result

    def _default(self, declared: Field, where: str) -> Any:
        if declared.default is None:
            return None
        if declared.kind is FieldKind.DURATION:
            return durations.milliseconds(str(declared.default))
        if declared.kind is FieldKind.TEMPLATE:
            return compile_template(declared.default, self.engine, field=where)
        if declared.kind is FieldKind.EXPRESSION:
            return compile_one(str(declared.default), self.engine, field=where)
        return declared.default

    def _field(self, declared: Field, node: YamlNode, where: str, name: str) -> Any:
        if declared.parts is not None:
            return self._group(declared.parts, node, where) or _MISSING
        if declared.value_schema is not None:
            literal_types.check(node, declared.value_schema, where, self.findings)
        result = self._readers()[declared.kind](declared, node, where, name)
        if (declared.is_xsd or declared.is_xslt) and result is not None:
            result = self._xml_file(declared, result, node, where)
        if declared.is_key and result is not None:
            result = as_keys(result) if declared.kind is FieldKind.MAPPING else as_key(result)
        if declared.names_schemas and result:
            schemas = tuple(self._schema(each, where) for each in node.elements or [node])
            result = None if None in schemas else schemas
        return _MISSING if result is None else result

    def _group(self, parts: Mapping[str, Field], node: YamlNode, where: str) -> Config | None:
        if node.kind != "map":
            node = YamlNode("map", node.line, node.column, items={next(iter(parts)): node})
        self.reject_unknown_fields(node, parts, where)
        return self.config(node, parts, where)

    def _readers(self) -> dict[FieldKind, Callable[[Field, YamlNode, str, str], Any]]:
        return {
            FieldKind.EXPRESSION: lambda _, node, at, name: self.expression(node, at, name),
            FieldKind.MAPPING: self._mapping,
            FieldKind.TEMPLATE: lambda _, node, at, name: self._template(node, at, name),
            FieldKind.TEXT: lambda _, node, at, __: self.text(node, at),
            FieldKind.CODE: lambda _, node, at, __: self._code(node, at),
            FieldKind.INTEGER: lambda field, node, at, _: self.integer(
                node, at, minimum=field.minimum, maximum=field.maximum
            ),
            FieldKind.BOOLEAN: lambda _, node, at, __: self.boolean(node, at),
            FieldKind.DURATION: lambda _, node, at, __: self.duration(node, at),
            FieldKind.CHOICE: self._choice,
            FieldKind.KEYS: lambda _, node, at, name: self._keys(node, at, name),
            FieldKind.RULES: lambda _, node, at, name: self._rules(node, at, name),
            FieldKind.SCHEMA: lambda _, node, at, __: self._schema(node, at),
            FieldKind.TEXTS: lambda _, node, at, __: self.texts(node, at),
            FieldKind.TEXT_MAP: lambda _, node, at, __: self.text_map(node, at),
            FieldKind.TABLE: lambda _, node, at, __: self._table(node, at),
            FieldKind.TABLES: lambda _, node, at, __: self._tables(node, at),
            FieldKind.CREDENTIAL: lambda _, node, at, __: self._credential(node, at),
            FieldKind.LAYOUT: lambda _, node, at, __: (
                node.plain() if self.is_map(node, at) else None
            ),
            FieldKind.ANY: lambda field, node, at, __: self._anything(field, node, at),
        }

    def _choice(self, declared: Field, node: YamlNode, where: str, name: str) -> str | None:
        del name
        if declared.maximum is None or not isinstance(node.value, int) or node.value is True:
            return self.choice(node, where, declared.choices)
        result = self.integer(node, where, minimum=declared.minimum, maximum=declared.maximum)
        return None if result is None else str(result)

    def _rules(
        self, node: YamlNode, where: str, name: str
    ) -> tuple[tuple[str, Expression | None], ...] | None:
        if node.kind != "list" or not node.elements:
            self.report(node, where, "must be a non-empty list of {name, that}")
            return None
        result: list[tuple[str, Expression | None]] = []
        for at, item in enumerate(node.elements):
            here = f"{where}[{at}]"
            if not self.is_map(item, here):
                return None
            self.reject_unknown_fields(item, ("name", "that"), here)
            missing = [part for part in ("name", "that") if part not in item.items]
            for part in missing:
                self.report(
                    item,
                    here,
                    f"{part} is missing",
                    "write each rule as {name: TEXT, that: EXPRESSION}",
                )
            if missing:
                result.append(("", None))
                continue
            title = self.text(item.items["name"], f"{here}.name") or ""
            that = self.expression(item.items["that"], f"{here}.that", f"{name}.{title}")
            result.append((title, that))
        titles = [title for title, _ in result]
        if len(set(titles)) < len(titles):
            self.report(node, where, "rule names must be unique")
            return None
        return None if any(that is None or not title for title, that in result) else tuple(result)

    def _keys(self, node: YamlNode, where: str, name: str) -> tuple[SortKey, ...] | None:
        if node.kind != "list":
            only_key = self._key(node, where, name)
            return None if only_key is None else (only_key,)
        if not node.elements:
            self.report(node, where, "must contain at least one sort key")
            return None
        result = [
            self._key(item, f"{where}[{at}]", f"{name}[{at}]")
            for at, item in enumerate(node.elements)
        ]
        valid = tuple(key for key in result if key is not None)
        return valid if len(valid) == len(result) else None

    def _key(self, node: YamlNode, where: str, name: str) -> SortKey | None:
        if node.kind != "map":
            expression = self.expression(node, where, name)
            return None if expression is None else SortKey(expression)
        self.reject_unknown_fields(node, ("by", "order", "as"), where)
        if "by" not in node.items:
            self.report(
                node, where, "by is missing", "for example {by: EXPRESSION, order: descending}"
            )
            return None
        by = self.expression(node.items["by"], f"{where}.by", name)
        settings: dict[str, str | None] = {"order": "ascending", "as": ""}
        for setting, choices in (("order", ORDERS), ("as", KINDS)):
            if setting in node.items:
                settings[setting] = self.choice(node.items[setting], f"{where}.{setting}", choices)
        order, kind = settings["order"], settings["as"]
        if by is None or order is None or kind is None:
            return None
        return SortKey(by, descending=order == "descending", kind=kind)

    def _schema(self, node: YamlNode, where: str) -> Schema | None:
        try:
            if node.kind == "scalar" and not isinstance(node.value, bool):
                from molecule.formats.schemas.schema_files import load_named

                self.schemas[node.text] = load_named(node.text, self.files)
                schema = self.schemas[node.text]
            else:
                schema = Schema(node.document_value())
        except InvalidConfig as error:
            self.report(node, where, error.message)
            return None
        return refusing_formulas(schema) if self.engine.guards.formulas else schema

    def _anything(self, declared: Field, node: YamlNode, where: str) -> Any:
        if not declared.maps_to_schemas:
            return node.document_value() if declared.is_document else node.plain()
        if not self.is_map(node, where):
            return None
        schemas = {key: self._schema(item, f"{where}.{key}") for key, item in node.items.items()}
        return None if None in schemas.values() else schemas

    def _mapping(self, declared: Field, node: YamlNode, where: str, name: str) -> Any:
        if node.kind == "scalar" and declared.or_expression:
            return self.expression(node, where, name)
        if node.kind != "map" or not node.items:
            self.report(
                node,
                where,
                f"must be a non-empty map of names to expressions, got {_describe_node(node)}",
            )
            return None
        valid = self._mapping_entries(node, where, name, may_nest=declared.or_expression)
        return Expressions(valid) if len(valid) == len(node.items) else None

    def _mapping_entries(
        self, node: YamlNode, where: str, name: str, *, may_nest: bool
    ) -> dict[str, Expression]:
        """Compile the entries of a mapping and return the valid ones."""
        result = {}
        for key, item in node.items.items():
            at, called = f"{where}.{key}", f"{name}.{key}"
            is_object = may_nest and item.kind == "map" and item.items
            part = (self._nested if is_object else self.expression)(item, at, called)
            if part is not None:
                result[key] = part
        return result

    def _nested(self, node: YamlNode, where: str, name: str) -> Expression | None:
        valid = self._mapping_entries(node, where, name, may_nest=True)
        if len(valid) < len(node.items):
            return None
        try:
            return nested(valid, self.engine, field=name)
        except ExpressionError as error:
            self._report_expression_error(node, where, error)
            return None

    def _template(self, node: YamlNode, where: str, name: str) -> Template | None:
        misread_numbers.refuse(node, where, self.findings)
        try:
            template = compile_template(
                node.document_value(),
                self.engine,
                field=name,
                braces_max=self.limits.template_braces_max,
            )
        except ExpressionError:
            self._report_template_errors(node, where, name)
            return None
        misread_conversions.refuse_in_template(template, node, where, self.findings)
        return as_written(template)

    def _report_template_errors(self, node: YamlNode, where: str, name: str) -> None:
        """Record one error for each string under `node` that is an invalid template."""
        for key, item in node.items.items():
            self._report_template_errors(item, f"{where}.{key}", name)
        for at, item in enumerate(node.elements):
            self._report_template_errors(item, f"{where}[{at}]", name)
        if node.kind == "scalar":
            try:
                compile_template(
                    node.value, self.engine, braces_max=self.limits.template_braces_max
                )
            except ExpressionError as error:
                self._report_expression_error(node, where, error, is_template=True)

    def _report_expression_error(
        self, node: YamlNode, where: str, error: ExpressionError, *, is_template: bool = False
    ) -> None:
        column = node.column
        if node.offset is not None and error.position is not None:
            column += node.offset + error.position
        source = node.text
        if is_template:
            start = source.rfind("${", 0, (error.position or 0) + 1) + 2
            source = source[start:].partition("}")[0]
        hint = expression_hints.for_error(error, source)
        self.findings.add((node.line, column), where, error.message, hint)

    def _code(self, node: YamlNode, where: str) -> str | None:
        if node.kind == "scalar" and isinstance(node.value, str):
            return node.value
        self.report(
            node,
            where,
            f"must be a string, got {_describe_node(node)}",
            "write the code as a YAML block: | followed by indented lines",
        )
        return None

    def boolean(self, node: YamlNode, where: str) -> bool | None:
        """Read `true` or `false`."""
        if node.kind == "scalar" and isinstance(node.value, bool):
            return node.value
        self.report(node, where, f"must be true or false, got {_describe_node(node)}")
        return None

    def texts(self, node: YamlNode, where: str) -> tuple[str, ...] | None:
        """Return the strings of a list or a single string, or None after reporting an error."""
        items = node.elements if node.kind == "list" else [node]
        result = [self.text(item, f"{where}[{at}]") for at, item in enumerate(items)]
        valid = tuple(item for item in result if item is not None)
        return valid if len(valid) == len(result) else None

    def _xml_file(self, declared: Field, source: str, node: YamlNode, where: str) -> object:
        load = xml_schema.load_schema if declared.is_xsd else load_stylesheet
        try:
            return load(source, self.files)
        except InvalidConfig as error:
            self.report(node, where, error.message)
            return None

    def _table(self, node: YamlNode, where: str) -> str | None:
        name = self.text(node, where)
        if name is not None and self.tables is not None and name not in self.tables:
            hint = did_you_mean(name, self.tables) or f"create tables/{name}.csv"
            self.report(node, where, f"unknown table {name}", hint)
            return None
        return name

    def _tables(self, node: YamlNode, where: str) -> tuple[str, ...] | None:
        items = node.elements if node.kind == "list" else [node]
        result = [self._table(item, f"{where}[{at}]") for at, item in enumerate(items)]
        valid = tuple(name for name in result if name is not None)
        return valid if len(valid) == len(result) else None

    def _credential(self, node: YamlNode, where: str) -> str | None:
        text = self.text(node, where)
        if text is not None and not is_reference(text):
            hint = "use a credential name, env:NAME or file:PATH"
            if text.startswith(VAULT_PREFIX):
                hint = "write vault:PATH#FIELD, with PATH relative to the environment's prefix"
            self.report(node, where, "must be a reference to a secret, not the secret itself", hint)
            return None
        return text


def _describe_node(node: YamlNode) -> str:
    if node.kind != "scalar":
        return "a map" if node.kind == "map" else "a list"
    if node.value is None:
        return "nothing"
    return (
        f"{error_text.kind_of(node.value)}, {node.text!r}"
        if len(node.text) < 60
        else "a long string"
    )
