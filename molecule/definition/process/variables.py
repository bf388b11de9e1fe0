"""Read `variables`, and reject the uses of variables and caches that cannot work."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

from molecule.definition.process import state_usage
from molecule.definition.process.checks.spread_checks import StepErrorReporter, is_spread
from molecule.definition.process.checks.volatile_checks import VOLATILE
from molecule.definition.process.model import (
    Options,
    OutputMode,
    StateDefinition,
    StepNode,
    TriggerNode,
)
from molecule.definition.process.state_usage import CACHE, VARIABLE
from molecule.definition.process.step_parser import StepParser
from molecule.definition.process.step_scope import StepScope
from molecule.definition.syntax import keywords, misread_numbers
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.expression.nothing import NOTHING
from molecule.expression.state.cache_function import CACHES
from molecule.model.effect import SAVE_VARIABLES_STEP

FIELD: Final = "variables"
_ROW: Final = {"table": "variables", "key": "key", "output": "replace"}
_STORAGE_STEPS: Final = (
    {"id": "load-variables", "type": keywords.LOAD_VARIABLES, "missing": "null", **_ROW},
    {"id": SAVE_VARIABLES_STEP, "type": keywords.SAVE_VARIABLES, "value": "${value}", **_ROW},
)


class _Declaration(NamedTuple):
    initial: Any = NOTHING
    persist: bool = False


def read(
    root: YamlNode,
    parser: StepParser,
    *,
    options: Options,
    trigger: TriggerNode,
    steps: Sequence[StepNode],
) -> StateDefinition | None:
    """Describe the variables and caches of a process and those it calls; None if there are none."""
    reader, declared = parser.reader, _all_declarations(root, parser)
    every = [step for top in steps for step in top.all_steps()]
    is_changed = any(step.spec.changes_state for step in every)
    may_read = not reader.engine.read.isdisjoint((FIELD, CACHES))
    readers = [
        step
        for step in every
        if (may_read or step.capabilities.reads_store) and any(state_usage.reads(step))
    ]
    submission = {"options": (options.concurrency_by, options.track), "trigger": trigger.config}
    for name, settings in submission.items():
        if may_read and any(state_usage.reads_in(settings)):
            what = "variables and caches do not exist before the execution starts"
            reader.report(root.items[name], name, what, "use the document or $environment")
    if not (declared or is_changed or readers):
        return None
    for problem in _misplaced(every):
        StepErrorReporter(root, reader, parser.file).report(*problem)
    persistent = tuple(sorted(name for name, each in declared.items() if each.persist))
    return StateDefinition(
        frozenset(declared.keys() | state_usage.written(every, VARIABLE)),
        frozenset(declared),
        {name: each.initial for name, each in declared.items() if each.initial is not NOTHING},
        persistent,
        _storage_steps(root, parser, options) if persistent else (),
        frozenset(step.path for step in readers),
        is_changed,
    )


def _all_declarations(root: YamlNode, parser: StepParser) -> dict[str, _Declaration]:
    """Merge the declarations of the called processes into the process's own."""
    own = _declarations(root, parser.reader)
    merged = dict(own)
    for file, called in parser.processes.by_name().values() if parser.used_processes else ():
        if file not in parser.used_processes:
            continue
        # The called process reports its own errors.
        reader = replace(parser.reader, findings=Findings(file, limit=1))
        for name, (initial, persist) in _declarations(called, reader).items():
            earlier = merged.get(name, _Declaration())
            first = initial if earlier.initial is NOTHING else earlier.initial
            if initial not in (NOTHING, first) and own.get(name, _Declaration()).initial is NOTHING:
                what = f"{file} and another called process give {name} different initial values"
                hint = "declare its initial value in this process, or rename one of the variables"
                parser.reader.report(root.items["steps"], FIELD, what, hint)
            merged[name] = _Declaration(first, persist or earlier.persist)
    return merged


def _declarations(root: YamlNode, reader: ValueReader) -> dict[str, _Declaration]:
    node = root.items.get(FIELD)
    if node is None or not reader.is_map(node, FIELD):
        return {}
    declared = {}
    for name, item in node.items.items():
        where = f"{FIELD}.{name}"
        if item.kind != "map":
            reader.report(item, where, "must be a map", "for example {initial: 0}, or {}")
            continue
        reader.reject_unknown_fields(item, _Declaration._fields, where)
        misread_numbers.refuse(item, where, reader.findings)
        initial, persist = item.items.get("initial"), item.items.get("persist")
        if initial is not None and "${" in initial.text:
            what, hint = "${...} is not interpolated here", "compute the value with variable.set"
            position = (initial.line, initial.column)
            reader.findings.refuse_deployment(position, f"{where}.initial", what, hint)
        declared[name] = _Declaration(
            NOTHING if initial is None else initial.document_value(),
            persist is not None and bool(reader.boolean(persist, f"{where}.persist")),
        )
    return declared


def _misplaced(steps: Sequence[StepNode]) -> Iterator[tuple[StepNode, str, str]]:
    """Yield each step that cannot use variables or caches as it does, with a message and a hint."""
    in_undo = {inner.path for step in steps for inner in step.undo}
    in_spread = {
        inner.path
        for step in filter(is_spread, steps)
        for inner in step.all_steps()
        if inner is not step
    }
    for step in steps:
        if step.spec.changes_state and (step.config.in_verify or step.path in in_undo):
            what = "steps inside `verify` and `undo` cannot change variables or caches"
            yield step, what, "use `set` for a document property"
        if step.spec.changes_state and step.output.mode is OutputMode.INTO:
            yield step, "this step has no result to store in a field", "remove `output`"
        if step.path in in_spread and any(use.kind == CACHE for use in state_usage.reads(step)):
            what = "`spread` runs each iteration as a separate execution, which lacks the cache"
            yield step, what, "look the values up before the foreach, or remove `spread`"


def _storage_steps(root: YamlNode, parser: StepParser, options: Options) -> tuple[StepNode, ...]:
    """Return the steps that load and save the persistent variables."""
    node = root.items.get(FIELD, root)
    if options.durability == VOLATILE:
        what = "persist cannot be used with `durability: volatile`, which stores nothing"
        parser.reader.report(node, FIELD, what, "remove one of them")
    if options.failover == "restart":
        what = "persist cannot be used with `failover: restart`, which could apply a change twice"
        parser.reader.report(node, FIELD, what, "remove one of them")
    elements = [_step_node(fields, node.line, node.column) for fields in _STORAGE_STEPS]
    listed = YamlNode("list", node.line, node.column, elements=elements)
    return parser.steps(listed, FIELD, StepScope())


def _step_node(fields: Mapping[str, str], line: int, column: int) -> YamlNode:
    items = {name: YamlNode("scalar", line, column, text, text) for name, text in fields.items()}
    return YamlNode("map", line, column, items=items, keys=dict.fromkeys(items, (line, column)))
