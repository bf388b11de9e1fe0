"""Warn about valid processes that probably do not do what their author intended.

Document fields are tracked through the steps for as long as they are known for certain. After a
step that could output anything, field warnings stop.

Invariant: when in doubt, do not warn. A missed typo costs less than a false warning.
"""

import re
from collections.abc import Container, Mapping
from dataclasses import dataclass
from typing import Final

from molecule.component.contract import Table
from molecule.component.purposes import Purpose
from molecule.component.spec import FieldKind
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings, did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode, all_nodes

KnownFields = frozenset[str] | None
"""The names of a document's fields, or None if they are unknown."""
_Position = tuple[int, int]

_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_KEYWORDS: Final = frozenset({"true", "false", "null", "and", "or", "in"})
_HYPHENATED_NAME: Final = re.compile(r"(?<![\w$.])[A-Za-z_]\w*(?:-[A-Za-z_]\w*)+")
_QUOTED_OR_COMMENT: Final = re.compile(
    r"\"(?:\\.|[^\"\\])*\"|'(?:\\.|[^'\\])*'|`[^`]*`|/\*.*?\*/|/(?:\\.|[^/\\])+/", re.DOTALL
)
"""Matches strings, quoted names, comments and regexes. Two divisions also look like a regex, which
only suppresses warnings about the text between them.
"""
_INTERPOLATION: Final = re.compile(r"(?<!\$)\$\{([^}]*)\}")


@dataclass(frozen=True, slots=True)
class MistakeChecker:
    """Checks one process for likely mistakes. `root` is its parsed YAML."""

    definition: ProcessDefinition
    root: YamlNode
    findings: Findings
    tables: Mapping[str, Table]
    reported: Container[str] = ()
    """The fields of the YAML about whose shapes there is already a warning."""

    def check(self, input_fields: KnownFields) -> None:
        """Add all warnings to the findings.

        `input_fields` are the fields of the input documents.
        """
        if "owner" not in self.root.items:
            position = (self.root.line, self.root.column)
            what = "the process has no owner to contact when it fails"
            self.findings.warn(position, "", what, "add `owner: NAME`")
        nodes = {
            (node.line, node.column): (where, node)
            for where, node in all_nodes(self.root)
            if node.kind == "map"
        }
        self._check_options(input_fields)
        self._check_steps(self.definition.steps, nodes, input_fields)

    def _check_options(self, input_fields: KnownFields) -> None:
        options = self.root.items.get("options")
        if options is None:
            return
        for name in ("track", "concurrency"):
            field_node = options.items.get(name)
            for key, node in field_node.items.items() if field_node is not None else ():
                if name == "track" or key == "by":
                    self._check_expression(node, f"options.{name}.{key}", input_fields)

    def _check_steps(
        self,
        steps: tuple[StepNode, ...],
        nodes: Mapping[_Position, tuple[str, YamlNode]],
        fields: KnownFields,
    ) -> KnownFields:
        for step in steps:
            position = (step.place.line, step.place.column)
            if position not in nodes or step.place.file != self.definition.file:
                return None  # Steps of a called process are checked in their own file.
            where, node = nodes[position]
            if step.capabilities.joins_source:
                source, (join,) = step.paths.values()
                self._check_step(join, node, where, fields, self._check_steps(source, nodes, None))
                fields = self._fields_after(join, node, fields, [])
                continue
            self._check_step(step, node, where, fields)
            path_outputs: list[KnownFields] = [fields]
            feeds_back = step.capabilities.feeds_back
            for name, path in step.paths.items():
                path_input = None if name.startswith("catch") or feeds_back else fields
                path_outputs.append(self._check_steps(path, nodes, path_input))
            if step.verify is not None:
                self._check_steps(step.verify.steps, nodes, fields)
            fields = self._fields_after(step, node, fields, path_outputs)
        return fields

    def _fields_after(
        self, step: StepNode, node: YamlNode, fields: KnownFields, ends: list[KnownFields]
    ) -> KnownFields:
        """Return the fields that documents may have after this step."""
        if step.kind == "operation":
            if step.output.mode is OutputMode.REPLACE:
                return None
            return _add_fields(fields, {step.output.into} - {""})
        if step.capabilities.maps_fields:
            return _fields_after_map(node, fields)
        if step.capabilities.purpose is Purpose.MATCH:
            return _add_fields(fields, _names(node.items["set"]))
        if step.spec.waits and step.output.mode is OutputMode.INTO:
            return _add_fields(fields, {step.output.into})
        ends_path = step.capabilities.ends_path or step.capabilities.raises_error
        is_followed = not ends_path and step.spec.per not in ("block", "block:rounds")
        if not (is_followed and step_roles.keeps_fields(step)) or "take" in node.items:
            return None
        if step.spec.per == "block:paths":
            # The input documents continue; the paths' output is added only under `into`.
            return _add_fields(fields, {step.component.into or ""} - {""})
        combined: frozenset[str] = frozenset()
        for end in ends:
            if end is None:
                return None
            combined |= end
        return combined

    def _check_step(
        self,
        step: StepNode,
        node: YamlNode,
        where: str,
        fields: KnownFields,
        source_fields: KnownFields = None,
    ) -> None:
        for name in ("when", "effect_key"):
            if name in node.items:
                self._check_expression(node.items[name], f"{where}.{name}", fields)
        for name, declared in step.spec.fields.items():
            field_node = node.items.get(name)
            if field_node is None:
                continue
            at = f"{where}.{name}"
            visible = self._visible_fields(step, node, name, fields)
            if source_fields is not None and name in ("set", "on"):
                visible = source_fields
            if declared.kind is FieldKind.EXPRESSION:
                self._check_expression(field_node, at, None if declared.of_answer else visible)
            elif declared.kind is FieldKind.MAPPING:
                for below, item in all_nodes(field_node) if field_node.kind == "map" else ():
                    self._check_expression(item, f"{at}.{below}", visible)
            elif declared.kind is FieldKind.TEMPLATE:
                for _, text in all_nodes(field_node):
                    for replaced in _INTERPOLATION.findall(text.text):
                        self._check_source(replaced, text, at, fields)

    def _visible_fields(
        self, step: StepNode, node: YamlNode, name: str, fields: KnownFields
    ) -> KnownFields:
        """Return the fields visible to a step's expression: the document's or the matched row's."""
        reads = step.data_flow.reads
        if step.kind == "operation" and reads is not None and name not in reads:
            return None
        if step.capabilities.purpose is not Purpose.MATCH or name not in ("set", "on"):
            return fields
        named = node.items.get("table")
        table = self.tables.get(named.text) if named is not None else None
        return frozenset(table.columns) if table is not None else None

    def _check_expression(self, node: YamlNode, where: str, fields: KnownFields) -> None:
        if node.kind == "scalar" and isinstance(node.value, str):
            self._check_source(node.text, node, where, fields)

    def _check_source(self, source: str, node: YamlNode, where: str, fields: KnownFields) -> None:
        if fields is None or where in self.reported:
            return
        position, source = (node.line, node.column), source.strip()
        if _NAME.fullmatch(source) and source not in fields and source not in _KEYWORDS:
            hint = did_you_mean(source, fields)
            if node.text.strip() == source and not hint.startswith("did"):
                hint = f"to use a literal string, write '\"{source}\"'; {hint}"
            what = (
                f"no test case or earlier step provides the field {source}, so this "
                "expression returns nothing"
            )
            self.findings.warn(position, where, what, hint)
        for name in _HYPHENATED_NAME.findall(_QUOTED_OR_COMMENT.sub(" ", source)):
            if name in fields:
                what = (
                    f"{name} is parsed as a subtraction, but the document has a field with "
                    "that name"
                )
                self.findings.warn(
                    position, where, what, f"put the field name in backticks: `{name}`"
                )


def _add_fields(fields: KnownFields, more: set[str]) -> KnownFields:
    return None if fields is None else fields | more


def _fields_after_map(node: YamlNode, fields: KnownFields) -> KnownFields:
    to, merge = node.items["to"], node.items.get("merge")
    if to.kind != "map":
        return None
    if merge is not None and merge.value is True:
        return _add_fields(fields, _names(to))
    return frozenset(_names(to))


def _names(node: YamlNode) -> set[str]:
    return {name.removesuffix("[]") for name in node.items}
