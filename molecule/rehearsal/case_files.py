"""Parse the test cases under `tests/` in a repository, reporting all validation errors at once.

Invariant: every process, step and error class that a test case names exists, so that a typo never
produces a test that checks nothing.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.resources.build_results import ParsedRepository
from molecule.definition.syntax.findings import Findings, did_you_mean
from molecule.definition.syntax.ignored_files import process_hint
from molecule.definition.syntax.safe_yaml import YamlNode, as_node, load
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model import instants
from molecule.model.codec import lossless_json, type_tags
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import Finding, StepError
from molecule.model.naming import queue_names
from molecule.model.naming.ids import ProcessName
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.types.field_types import FieldTypes, nest
from molecule.model.types.typed_values import tagged
from molecule.rehearsal import mock_approvers
from molecule.rehearsal.field_comparison import Comparison
from molecule.rehearsal.mock_targets import with_whole_bytes

FOLDER: Final = "tests/"
NOW_MS: Final = 1_767_225_600_000
"""The simulated time of a test case without `at`: 2026-01-01T00:00:00Z."""
EXPECTABLE_STATES: Final = (
    ExecutionState.COMPLETED.value,
    ExecutionState.FAILED.value,
    ExecutionState.IN_DOUBT.value,
    ExecutionState.WAITING.value,
)
CRASH_POINTS: Final = ("before", "during", "after")
CASE_FIELDS: Final = (
    *("name", "input", "trigger", "at", "values", "tables", "queues", "last"),
    *("signals", "answers", "input_types", "answer_types", "trigger_types", "crash", "expect"),
)
RUN_FIELDS: Final = (
    *("trigger", "at", "tables", "signals", "answers"),
    *("input_types", "answer_types", "trigger_types"),
)
"""The fields that a dry run accepts in addition to its documents."""
EXPECT_FIELDS: Final = (
    *("state", "error", "documents", "effects", "dead_letters", "answer"),
    *("sent", "returned", "ignore"),
)
_ERROR: Final = frozenset({"error", "code", "message"})


@dataclass(frozen=True, slots=True)
class Crash:
    """A simulated worker crash `before`, `during` or `after` the first run of a step."""

    point: str
    step: str
    """The path of the step."""


@dataclass(frozen=True, slots=True)
class Signal:
    """A signal that is delivered before the execution waits for it."""

    name: str
    value: Any
    correlation: str


@dataclass(frozen=True, slots=True)
class Case:
    """One test case. `expect` holds the fields that the user wrote, and always `state`."""

    process: ProcessName
    name: str
    file: str
    line: int
    documents: tuple[Any, ...]
    trigger: Any
    at_ms: int
    expect: Mapping[str, Any]
    values: Mapping[str, Any] = field(default_factory=dict)
    """The environment's values."""
    tables: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    """The initial rows of key tables, as table -> key -> value."""
    queues: Mapping[str, Sequence[Any]] = field(default_factory=dict)
    """The initial items of queues, as queue -> values."""
    last: Mapping[str, Sequence[Any]] = field(default_factory=dict)
    """The previous input of each `diff` step, by step path."""
    signals: tuple[Signal, ...] = ()
    answers: Mapping[str, Any] = field(default_factory=dict)
    """The mocked responses by step path; a list holds one response per call."""
    crash: Crash | None = None
    input_types: FieldTypes = field(default_factory=dict)
    """The types of the fields of `documents`."""
    answer_types: Mapping[str, FieldTypes] = field(default_factory=dict)
    """The types of the fields of the rows in `answers`, by step path."""


def read_cases(
    files: Mapping[str, bytes], repository: ParsedRepository, registry: Registry, limits: Limits
) -> tuple[tuple[Case, ...], tuple[Finding, ...]]:
    """Return the test cases of all files in order, and their validation errors."""
    cases: list[Case] = []
    errors: list[Finding] = []
    for file in sorted(files):
        if not file.startswith(FOLDER) or not file.endswith(".yaml"):
            continue
        findings = Findings(file, limit=limits.findings_max)
        root = load(files[file], findings, limits)
        if root is not None:
            reader = ValueReader(findings, registry.expressions, limits)
            cases += _FileParser(file, reader, repository, files).cases(root)
        errors += findings.in_order()
    return tuple(cases), tuple(errors)


def read_run(
    content: bytes, definition: ProcessDefinition, registry: Registry, limits: Limits
) -> tuple[Case, tuple[Finding, ...]]:
    """Parse a dry run's JSON options as an unnamed test case; also return validation errors."""
    findings = Findings("", limit=limits.findings_max)
    # Do not parse it as YAML, which treats numbers and line endings differently and rejects some
    # characters.
    root = as_node(lossless_json.loads_stored(content))
    where = "dry_run"
    parser = _CaseParser("", ValueReader(findings, registry.expressions, limits), definition, where)
    if parser.reader.is_map(root, where):
        parser.reader.reject_unknown_fields(root, RUN_FIELDS, where)
    case = parser.build(root, steps_by_name(definition), "", {})
    return case, findings.in_order()


def steps_by_name(definition: ProcessDefinition) -> dict[str, StepNode]:
    """Return the steps by path, and by id where that is unique, including called processes."""
    by_id: dict[str, StepNode] = {}
    duplicates: set[str] = set()
    for step in definition.declared_steps():
        if step.id in by_id:
            duplicates.add(step.id)
        by_id[step.id] = step
    for name in duplicates:
        del by_id[name]
    return by_id | {step.path: step for step in definition.declared_steps()}


def display_name(path: str, steps: Mapping[str, StepNode]) -> str:
    """Return the display name of a step: its id if that is unique, otherwise its path."""
    name = path.rpartition("/")[2]
    return name if name in steps and steps[name].path == path else path


@dataclass(frozen=True, slots=True)
class _FileParser:
    file: str
    reader: ValueReader
    repository: ParsedRepository
    paths: Collection[str]

    def cases(self, root: YamlNode) -> list[Case]:
        reader = self.reader
        if not reader.is_map(root, ""):
            return []
        reader.reject_unknown_fields(root, ("process", "cases"), "")
        definition = self._definition(root)
        listed = root.items.get("cases")
        if listed is None or listed.kind != "list" or not listed.elements:
            reader.report(
                listed or root,
                "cases",
                "must be a list of test cases",
                "start each test case with `- name:`",
            )
            return []
        if definition is None:
            return []
        names: dict[str, int] = {}
        parsed: list[Case] = []
        for at, node in enumerate(listed.elements):
            case = _CaseParser(self.file, reader, definition, f"cases[{at}]").case(node)
            if case is None:
                continue
            if case.name in names:
                first = names[case.name]
                reader.report(
                    node, f"cases[{at}]", f"the name {case.name!r} is already used in line {first}"
                )
            names.setdefault(case.name, case.line)
            parsed.append(case)
        return parsed

    def _definition(self, root: YamlNode) -> ProcessDefinition | None:
        node = root.items.get("process")
        if node is None:
            self.reader.report(root, "process", "process is missing", "name the process to test")
            return None
        definitions = self.repository.definitions
        definition = definitions.get(ProcessName(node.text))
        if definition is None:
            hint = process_hint(self.paths) or did_you_mean(node.text, definitions)
            self.reader.report(node, "process", f"the process {node.text} does not exist", hint)
        return definition


@dataclass(frozen=True, slots=True)
class _CaseParser:
    """Parses one test case."""

    file: str
    reader: ValueReader
    definition: ProcessDefinition
    where: str

    def case(self, node: YamlNode) -> Case | None:
        reader, where = self.reader, self.where
        if not reader.is_map(node, where):
            return None
        reader.reject_unknown_fields(node, CASE_FIELDS, where)
        named = node.items.get("name")
        if named is None:
            reader.report(
                node,
                where,
                "name is missing",
                "write a sentence that describes the expected behaviour",
            )
        steps = steps_by_name(self.definition)
        return self.build(node, steps, named.text if named else "", self._expect(node, steps))

    def build(
        self, node: YamlNode, steps: Mapping[str, StepNode], name: str, expect: Mapping[str, Any]
    ) -> Case:
        """Build a test case from a mapping node."""
        documents, input_types = self._input(node)
        return Case(
            self.definition.name,
            name,
            self.file,
            node.line,
            documents,
            self._trigger(node),
            self._at_ms(node),
            expect,
            self._map(node, "values"),
            self._rows(node),
            self._queues(node),
            self._last(node, steps),
            self._signals(node),
            self._answers(node, steps),
            self._crash(node, steps),
            input_types,
            self._answer_types(node, steps),
        )

    def _input(self, node: YamlNode) -> tuple[tuple[Any, ...], FieldTypes]:
        types = self._types(node.items.get("input_types"), f"{self.where}.input_types")
        try:
            return with_whole_bytes(self._documents(node), types)
        except StepError:
            self.reader.report(node, f"{self.where}.input", "has a binary type, but is not base64")
            return (), {}

    def _trigger(self, node: YamlNode) -> Any:
        types = self._types(node.items.get("trigger_types"), f"{self.where}.trigger_types")
        return tagged(self._plain(node, "trigger"), nest(types))

    def _documents(self, node: YamlNode) -> tuple[Any, ...]:
        """Return the input documents, one per item if the input is a list.

        Without `input`, a schedule supplies its own document and an HTTP listener a null one.
        """
        child, trigger = node.items.get("input"), self.definition.trigger
        if child is None and trigger.type == "http.listen":
            return (None,)
        if child is None:
            return (trigger.config.anything("input"),) if trigger.type == "schedule" else ()
        value = child.document_value(keeps_zeros=True)
        return tuple(value) if isinstance(value, list) else (value,)

    def _plain(self, node: YamlNode, name: str) -> Any:
        child = node.items.get(name)
        return child.document_value(keeps_zeros=True) if child else None

    def _map(self, node: YamlNode, name: str) -> dict[str, Any]:
        child = node.items.get(name)
        if child is None or not self.reader.is_map(child, f"{self.where}.{name}"):
            return {}
        return dict(child.document_value(keeps_zeros=True))

    def _rows(self, node: YamlNode) -> dict[str, dict[str, Any]]:
        tables = self._map(node, "tables")
        for name, rows in tables.items():
            if not isinstance(rows, dict):
                place, where = node.items["tables"].items[name], f"{self.where}.tables.{name}"
                self.reader.report(place, where, "must map keys to values")
                return {}
        return tables

    def _queues(self, node: YamlNode) -> dict[str, list[Any]]:
        by_queue = self._map(node, "queues")
        for name, values in by_queue.items():
            place, where = node.items["queues"].items[name], f"{self.where}.queues.{name}"
            if not queue_names.NAME.match(name):
                self.reader.report(place, where, f"{name!r} is not a valid queue name")
                return {}
            if not isinstance(values, list):
                self.reader.report(place, where, "must be a list of values")
                return {}
        return by_queue

    def _last(self, node: YamlNode, steps: Mapping[str, StepNode]) -> dict[str, list[Any]]:
        by_path = {}
        for name, values in self._map(node, "last").items():
            place, where = node.items["last"].items[name], f"{self.where}.last.{name}"
            path = self._step(place, name, where, steps)
            if name in steps and steps[name].type != "diff":
                self.reader.report(
                    place,
                    where,
                    f"{name} is a {steps[name].type} step, but `last` applies only to diff steps",
                )
            elif not isinstance(values, list):
                self.reader.report(place, where, "must be a list of documents")
            else:
                by_path[path] = values
        return by_path

    def _at_ms(self, node: YamlNode) -> int:
        child = node.items.get("at")
        if child is None:
            return NOW_MS
        at_ms = instants.milliseconds(child.value)
        if at_ms is None:
            hint = 'such as "2026-03-01T08:00:00Z"'
            self.reader.report(
                child, f"{self.where}.at", "must be a timestamp with a time zone", hint
            )
        return at_ms or NOW_MS

    def _signals(self, node: YamlNode) -> tuple[Signal, ...]:
        listed, signals = node.items.get("signals"), []
        if listed is not None and listed.kind != "list":
            hint = "such as [{name: approved, value: {by: Ada}}]"
            self.reader.report(listed, f"{self.where}.signals", "must be a list", hint)
        for at, item in enumerate(listed.elements if listed else ()):
            where = f"{self.where}.signals[{at}]"
            if not self.reader.is_map(item, where):
                continue
            self.reader.reject_unknown_fields(item, ("name", "value", "correlation"), where)
            fields = {
                name: part.document_value(keeps_zeros=True) for name, part in item.items.items()
            }
            if "name" not in fields:
                self.reader.report(
                    item,
                    where,
                    "name is missing",
                    "name the signal that the `await` step waits for",
                )
            correlation = str(fields.get("correlation", ""))
            signals.append(Signal(str(fields.get("name", "")), fields.get("value"), correlation))
        return tuple(signals)

    def _step(self, node: YamlNode, name: str, where: str, steps: Mapping[str, StepNode]) -> str:
        if name in steps:
            return steps[name].path
        self.reader.report(
            node, where, f"{self.definition.name} has no step {name}", did_you_mean(name, steps)
        )
        return name

    def _answers(self, node: YamlNode, steps: Mapping[str, StepNode]) -> dict[str, Any]:
        by_path: dict[str, Any] = {}
        listed = node.items.get("answers")
        if listed is None or not self.reader.is_map(listed, f"{self.where}.answers"):
            return by_path
        for name, item in listed.items.items():
            where = f"{self.where}.answers.{name}"
            path = self._step(item, name, where, steps)
            step = steps.get(path)
            if (
                step is not None
                and step.kind != "operation"
                and step.type != mock_approvers.APPROVAL_STEP
            ):
                message = (
                    f"{name} is a {step.type} step, which makes no external call and cannot "
                    "be mocked"
                )
                self.reader.report(item, where, message, "remove its answers")
            for answer in item.elements or (item,):
                self._check_error(answer, where)
            by_path[path] = item.document_value(keeps_zeros=True)
        return by_path

    def _answer_types(self, node: YamlNode, steps: Mapping[str, StepNode]) -> dict[str, FieldTypes]:
        by_path = {}
        for name in self._map(node, "answer_types"):
            item, where = (
                node.items["answer_types"].items[name],
                f"{self.where}.answer_types.{name}",
            )
            if name in steps and (steps[name].kind != "operation" or steps[name].is_over_http):
                message = f"the responses of {name}, a {steps[name].type} step, are not rows"
                self.reader.report(item, where, message, "remove its types")
            by_path[self._step(item, name, where, steps)] = self._types(item, where)
        return by_path

    def _types(self, node: YamlNode | None, where: str) -> FieldTypes:
        if node is None or not self.reader.is_map(node, where):
            return {}
        types: dict[str, Any] = node.document_value(keeps_zeros=True)
        are_strings = all(isinstance(declared, str) for declared in types.values())
        if are_strings and type_tags.are_valid(type_tags.of_type(nest(types))):
            return types
        hint = """such as {rate: "numeric(8,2)", lines: '{"price": "numeric"}'}"""
        self.reader.report(node, where, "must map each field to its type as a string", hint)
        return {}

    def _check_error(self, node: YamlNode, where: str) -> None:
        error = node.items.get("error")
        if error is not None and set(node.items) <= _ERROR:
            self.reader.choice(error, f"{where}.error", tuple(each.value for each in ErrorClass))

    def _crash(self, node: YamlNode, steps: Mapping[str, StepNode]) -> Crash | None:
        child, where = node.items.get("crash"), f"{self.where}.crash"
        if child is None or not self.reader.is_map(child, where):
            return None
        self.reader.reject_unknown_fields(child, CRASH_POINTS, where)
        if len(child.items) != 1:
            self.reader.report(
                child,
                where,
                "must have exactly one of `before`, `during` and `after`, naming a step",
            )
            return None
        ((point, item),) = child.items.items()
        return Crash(point, self._step(item, item.text, f"{where}.{point}", steps))

    def _expect(self, node: YamlNode, steps: Mapping[str, StepNode]) -> dict[str, Any]:
        child, where = node.items.get("expect"), f"{self.where}.expect"
        if child is None:
            self.reader.report(node, self.where, "expect is missing", "such as {state: COMPLETED}")
            return {}
        if not self.reader.is_map(child, where):
            return {}
        self.reader.reject_unknown_fields(child, EXPECT_FIELDS, where)
        if "state" in child.items:
            self.reader.choice(child.items["state"], f"{where}.state", EXPECTABLE_STATES)
        for name, fields in (
            ("effects", ("step", "target", "key", "sent")),
            ("dead_letters", ("step", "code", "document")),
        ):
            self._check_steps(child, name, fields, steps)
        for name in ("effects", "dead_letters", "returned"):
            if name in child.items and child.items[name].kind != "list":
                self.reader.report(child.items[name], f"{where}.{name}", "must be a list")
        self._check_sent(child, steps)
        expected = child.document_value(keeps_zeros=True)
        if "ignore" in expected:
            expected["ignore"] = self._ignore(child)
        for name in ("effects", "dead_letters"):
            if name in expected:
                expected[name] = [_with_literal_step(item) for item in child.items[name].elements]
        if "documents" in expected and not isinstance(expected["documents"], list):
            expected["documents"] = [expected["documents"]]
        default = ExecutionState.FAILED if "error" in child.items else ExecutionState.COMPLETED
        return {"state": default.value, **expected}

    def _check_sent(self, expect: YamlNode, steps: Mapping[str, StepNode]) -> None:
        sent = expect.items.get("sent")
        if sent is None or not self.reader.is_map(sent, f"{self.where}.expect.sent"):
            return
        for name, item in sent.items.items():
            where = f"{self.where}.expect.sent.{name}"
            self._step(item, name, where, steps)
            if item.kind != "list":
                self.reader.report(item, where, "must be a list of documents")
            elif name in steps and steps[name].effect is Effect.PURE:
                self.reader.report(item, where, f"{name} has no effect", "name a step that writes")

    def _ignore(self, expect: YamlNode) -> Sequence[str]:
        node, where = expect.items["ignore"], f"{self.where}.expect.ignore"
        patterns = self.reader.texts(node, where) or ()
        if not expect.items.keys() & {"sent", "returned"}:
            self.reader.report(node, where, "applies only to `sent` and `returned`")
        try:
            Comparison(patterns)
        except re.error as error:
            self.reader.report(node, where, f"invalid regular expression: {error}")
        return patterns

    def _check_steps(
        self, expect: YamlNode, name: str, fields: Collection[str], steps: Mapping[str, StepNode]
    ) -> None:
        listed = expect.items.get(name)
        for at, item in enumerate(listed.elements if listed else ()):
            where = f"{self.where}.expect.{name}[{at}]"
            if item.kind == "map":
                self.reader.reject_unknown_fields(item, fields, where)
            step = item.items.get("step") if item.kind == "map" else item
            if step is None:
                self.reader.report(item, where, "step is missing", "give the id of the step")
            else:
                self._step(step, step.text, where, steps)


def _with_literal_step(item: YamlNode) -> Any:
    """Return a YAML item as plain data, keeping its step name as the string that was written.

    Otherwise the step id 01 would be read as a number.
    """
    if item.kind != "map" or "step" not in item.items:
        return item.text
    return {**item.document_value(keeps_zeros=True), "step": item.items["step"].text}
