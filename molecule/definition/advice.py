"""Warn about valid processes that probably do not do what their author intended.

Document fields are tracked through the steps for as long as they are known for certain. After a
step that could output anything, field warnings stop.

Invariant: when in doubt, do not warn. A missed typo costs less than a false warning.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from molecule.component.contract import Table
from molecule.component.spec import FieldKind
from molecule.config import Limits
from molecule.definition.definition import OutputMode, ProcessDefinition, StepNode
from molecule.definition.findings import Findings, did_you_mean
from molecule.definition.yaml_guard import Node
from molecule.model.effect import Effect

Fields = frozenset[str] | None
"""The names of a document's fields, or None if they are unknown."""
_Place = tuple[int, int]

_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_WORDS: Final = frozenset({"true", "false", "null", "and", "or", "in"})
_MINUS: Final = re.compile(r"(?<![\w$.])[A-Za-z_]\w*(?:-[A-Za-z_]\w*)+")
_NO_NAMES: Final = re.compile(
    r"\"(?:\\.|[^\"\\])*\"|'(?:\\.|[^'\\])*'|`[^`]*`|/\*.*?\*/|/(?:\\.|[^/\\])+/", re.DOTALL
)
"""Matches strings, quoted names, comments and regexes. Two divisions also look like a regex, which
only suppresses warnings about the text between them.
"""
_REPLACED: Final = re.compile(r"(?<!\$)\$\{([^}]*)\}")
_PASSING: Final = frozenset(
    {
        *("set", "log", "respond", "validate", "filter", "assert", "wait", "sort", "branch"),
        *("parallel", "foreach", "decision", "route"),
    }
)
"""Steps whose output has the fields of their input or of one of their paths."""
_MATCHING: Final = frozenset({"lookup", "join"})
"""Steps that add fields from a matching row or document."""
_MANY: Final = frozenset({"split", "sql.query"})
"""Steps that turn one document into several, unless configured otherwise."""


@dataclass(frozen=True, slots=True)
class Advice:
    """Checks one process for likely mistakes. `root` is its parsed YAML."""

    definition: ProcessDefinition
    root: Node
    findings: Findings
    tables: Mapping[str, Table]
    limits: Limits

    def give(self, given: Fields) -> None:
        """Add all warnings to the findings.

        `input_fields` are the fields of the input documents.
        """
        if "owner" not in self.root.items:
            place = (self.root.line, self.root.column)
            what = "the process has no owner to contact when it fails"
            self.findings.warn(place, "", what, "add `owner: NAME`")
        nodes = {
            (node.line, node.column): (where, node)
            for where, node in all_nodes(self.root)
            if node.kind == "map"
        }
        self._options(given)
        self._steps(self.definition.steps, nodes, given)
        self._tries(self.definition.steps, nodes, many=False)

    def _options(self, given: Fields) -> None:
        options = self.root.items.get("options")
        if options is None:
            return
        for name in ("track", "concurrency"):
            found = options.items.get(name)
            for key, node in found.items.items() if found is not None else ():
                if name == "track" or key == "by":
                    self._expression(node, f"options.{name}.{key}", given)

    def _steps(
        self, steps: tuple[StepNode, ...], nodes: Mapping[_Place, tuple[str, Node]], fields: Fields
    ) -> Fields:
        for step in steps:
            place = (step.place.line, step.place.column)
            if place not in nodes or step.place.file != self.definition.file:
                return None  # Steps of a called process are checked in their own file.
            where, node = nodes[place]
            self._step(step, node, where, fields)
            ends: list[Fields] = [fields]
            for name, path in step.paths.items():
                begins = None if name.startswith("catch") else fields
                ends.append(self._steps(path, nodes, begins))
            if step.verify is not None:
                self._steps(step.verify.steps, nodes, fields)
            fields = self._behind(step, node, fields, ends)
        return fields

    def _tries(
        self, steps: tuple[StepNode, ...], nodes: Mapping[_Place, tuple[str, Node]], *, many: bool
    ) -> None:
        """Warn about a `try` that receives several documents but does not set `each`."""
        for step in steps:
            where, node = nodes.get((step.place.line, step.place.column), ("", self.root))
            if not where or step.place.file != self.definition.file:
                return
            if many and step.type == "try" and "catch" in node.items and "each" not in node.items:
                what = (
                    "if one document fails, all documents go to `catch`, including those "
                    "that succeeded"
                )
                hint = (
                    "set `each: true` to catch each document separately, or `each: false` to "
                    "confirm this"
                )
                self.findings.warn((node.line, node.column), where, what, hint)
            is_single = step.spec.per == "block:each" and step.component.size == 1
            for path in step.paths.values():
                self._tries(path, nodes, many=many and not is_single)
            if step.type in _MANY and step.output.mode is OutputMode.REPLACE:
                many = "rows" not in node.items
            elif step.spec.per == "list" and not step.spec.keeps:
                many = False  # The step may have merged them into one.

    def _behind(self, step: StepNode, node: Node, fields: Fields, ends: list[Fields]) -> Fields:
        """Return the fields that documents may have after this step."""
        if step.kind == "operation":
            if step.output.mode is OutputMode.REPLACE:
                return None
            return _with(fields, {step.output.into} - {""})
        if step.type == "map":
            return _mapped(node, fields)
        if step.type in _MATCHING:
            return _with(fields, _names(node.items["set"]))
        if step.spec.waits and step.output.mode is OutputMode.INTO:
            return _with(fields, {step.output.into})
        if step.type not in _PASSING or "take" in node.items:
            return None
        if step.spec.per == "block:paths":
            # The input documents continue; the paths' output is added only under `into`.
            return _with(fields, {step.component.into or ""} - {""})
        known: frozenset[str] = frozenset()
        for end in ends:
            if end is None:
                return None
            known |= end
        return known

    def _step(self, step: StepNode, node: Node, where: str, fields: Fields) -> None:
        is_effect = step.effect is not Effect.PURE and step.connection is not None
        if is_effect and "timeout" not in node.items:
            usual = self.limits.operation_timeout_default_ms // 1_000
            what = (
                "this step has an external effect but no timeout, so each attempt may take "
                f"the default of {usual} seconds"
            )
            self.findings.warn(
                (node.line, node.column), where, what, "set one explicitly, such as `timeout: 5s`"
            )
        if step.type == "dedup" and "under_way" not in node.items:
            what = (
                "a duplicate that arrives while the first execution is running is dropped, "
                "so it is lost if that execution fails"
            )
            hint = (
                "set `under_way: fail` to have the duplicate retried, or `under_way: "
                "duplicate` to confirm this"
            )
            self.findings.warn((node.line, node.column), where, what, hint)
        self._result(step, node, where)
        for name in ("when", "effect_key"):
            if name in node.items:
                self._expression(node.items[name], f"{where}.{name}", fields)
        for name, declared in step.spec.fields.items():
            found = node.items.get(name)
            if found is None:
                continue
            at = f"{where}.{name}"
            seen = self._seen_by(step, node, name, fields)
            if declared.kind is FieldKind.EXPRESSION:
                self._expression(found, at, None if declared.of_answer else seen)
            elif declared.kind is FieldKind.MAPPING:
                for below, item in all_nodes(found) if found.kind == "map" else ():
                    self._expression(item, f"{at}.{below}", seen)
            elif declared.kind is FieldKind.TEMPLATE:
                for _, text in all_nodes(found):
                    for replaced in _REPLACED.findall(text.text):
                        self._source(replaced, text, at, fields)

    def _result(self, step: StepNode, node: Node, where: str) -> None:
        only_asks = step.spec.reads_outside and step.effect is Effect.PURE
        if only_asks and step.output.mode is OutputMode.KEEP and "output" not in node.items:
            what = "this step only reads data, but its result is discarded"
            hint = "set `output: replace` or `output: {into: NAME}`"
            self.findings.warn((node.line, node.column), where, what, hint)
        has_rows = step.kind == "operation" and "rows" in step.spec.fields
        if has_rows and step.output.mode is OutputMode.INTO and "rows" not in node.items:
            what = (
                f"{step.output.into} will be null, one row or a list, depending on how many "
                "rows are returned"
            )
            one = (
                "`rows: one` for a single row, or "
                if "one" in step.spec.fields["rows"].choices
                else ""
            )
            hint = f"set {one}`rows: all` to always get a list"
            self.findings.warn((node.line, node.column), where, what, hint)

    def _seen_by(self, step: StepNode, node: Node, name: str, fields: Fields) -> Fields:
        """Return the fields visible to a step's expression: the document's or the matched row's."""
        if step.type not in _MATCHING or name not in ("set", "on"):
            return fields
        named = node.items.get("table")
        table = self.tables.get(named.text) if named is not None else None
        return frozenset(table.columns) if table is not None else None

    def _expression(self, node: Node, where: str, fields: Fields) -> None:
        if node.kind == "scalar" and isinstance(node.value, str):
            self._source(node.text, node, where, fields)

    def _source(self, source: str, node: Node, where: str, fields: Fields) -> None:
        if fields is None:
            return
        place, source = (node.line, node.column), source.strip()
        if _NAME.fullmatch(source) and source not in fields and source not in _WORDS:
            hint = did_you_mean(source, fields)
            if node.text.strip() == source and not hint.startswith("did"):
                hint = f"to use a literal string, write '\"{source}\"'; {hint}"
            what = (
                f"no test case or earlier step provides the field {source}, so this "
                "expression returns nothing"
            )
            self.findings.warn(place, where, what, hint)
        for name in _MINUS.findall(_NO_NAMES.sub(" ", source)):
            if name in fields:
                what = (
                    f"{name} is parsed as a subtraction, but the document has a field with "
                    "that name"
                )
                self.findings.warn(place, where, what, f"put the field name in backticks: `{name}`")


def _with(fields: Fields, more: set[str]) -> Fields:
    return None if fields is None else fields | more


def _mapped(node: Node, fields: Fields) -> Fields:
    to, merge = node.items["to"], node.items.get("merge")
    if to.kind != "map":
        return None
    if merge is not None and merge.value is True:
        return _with(fields, _names(to))
    return frozenset(_names(to))


def _names(node: Node) -> set[str]:
    return {name.removesuffix("[]") for name in node.items}


def all_nodes(root: Node) -> Iterator[tuple[str, Node]]:
    """Yield every YAML node with its path as shown in findings, such as `steps[0].to`."""
    waiting = [("", root)]
    while waiting:
        where, node = waiting.pop()
        yield where, node
        waiting += [(f"{where}[{at}]", item) for at, item in enumerate(node.elements)]
        waiting += [(f"{where}.{key}" if where else key, item) for key, item in node.items.items()]
