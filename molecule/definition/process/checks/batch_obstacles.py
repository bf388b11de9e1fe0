"""Find what would give a batch of messages another result than one message at a time.

Invariant: a step is an obstacle unless its declarations show that it is none.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from molecule.component.field_changes import field_changes_of
from molecule.definition.analysis import step_roles
from molecule.definition.process import state_usage
from molecule.definition.process.model import (
    MaxFailed,
    OnError,
    Options,
    OutputMode,
    ProcessDefinition,
    StepNode,
    TriggerNode,
    WriteOrder,
)
from molecule.expression.custom_function import Function
from molecule.expression.tokenizer import tokenize
from molecule.model.effect import Effect, WriteKind

_ACCEPT: Final = "set `per: batch` if that is acceptable"
_MOVE: Final = "move the step to a process of its own"
_BY_RECORD: Final = (WriteKind.OVERWRITE, WriteKind.DELETE, WriteKind.APPEND)
_PER_EXECUTION: Final = frozenset({"random", "shuffle", "uuid", "eval"})
"""The functions that may use the execution's seed."""
_STABLE_FACTS: Final = frozenset({"process", "version"})
_Problems = Iterator[tuple[str, str]]


class Obstacle(NamedTuple):
    """A step or a setting, why it prevents batching, and the fix."""

    subject: str
    problem: str
    fix: str

    def __str__(self) -> str:
        return f"{self.subject} {self.problem}; {self.fix}"


def of_batching(definition: ProcessDefinition, functions: Iterable[Function]) -> Iterator[Obstacle]:
    """Yield the reasons why `per: auto` starts one execution per message."""
    steps, varying = list(step_roles.nested(definition.steps)), _varying_functions(functions)
    is_http = sends_requests(definition)
    yield from _of_trigger(definition.trigger)
    yield from _of_options(definition.options)
    for step in steps:
        yield from _of_step(step, _independence_problems(step, allows_once=is_http))
        yield from _of_step(step, _expression_problems(step, varying))
        if step.kind == "operation":
            yield from _of_step(step, _request_problems(step) if is_http else _write_problems(step))
        if step.spec.catch_path and definition.trigger.batches_messages:
            yield from _of_step(step, _catch_problems(step))
    writes = [step for step in steps if step.kind == "operation"]
    if not writes:
        yield Obstacle("the process", "writes nothing, so a batch would merge its results", _ACCEPT)
    elif is_http:
        yield from _of_requests(definition.options, writes)
    elif len(writes) > 1 or writes[0].capabilities.writes_in_order:
        yield from of_ordered_writes(definition.steps)


def sends_requests(definition: ProcessDefinition) -> bool:
    """Return whether a broker's process has only operations that send one HTTP request each."""
    steps = [step for step in step_roles.nested(definition.steps) if step.kind == "operation"]
    return (
        bool(steps)
        and not definition.trigger.capabilities.polls_cluster_queue
        and all(step.is_over_http and not step.capabilities.writes_batches for step in steps)
    )


def _of_requests(options: Options, writes: Sequence[StepNode]) -> Iterator[Obstacle]:
    """Yield the reasons why the requests of several messages cannot be sent step by step."""
    overwrites = [step for step in writes if step.effect is Effect.IDEMPOTENT]
    if len(overwrites) > 1:
        problem = f"and step {overwrites[0].path} may write one record in the wrong order"
        yield Obstacle(f"step {overwrites[1].path}", problem, _MOVE)
    is_serial = options.concurrency_limit or options.overlap not in ("", "allow")
    if is_serial or options.concurrency_by is not None:
        for step in (one for one in writes if one.effect is Effect.ONCE):
            problem = "has a `once` effect, whose doubt must hold up the later messages of its key"
            yield Obstacle(f"step {step.path}", problem, "remove the order if it does not matter")


def _request_problems(step: StepNode) -> _Problems:
    declared = step.capabilities
    if step.output.mode is OutputMode.REPLACE:
        yield "may output several documents for a message", "set `output: keep`, or use `into`"
    if declared.writes_jointly or declared.reports_items or step.spec.per == "list":
        yield "does not send exactly one request for each message", _ACCEPT
    if step.polls_outcome:
        yield "may take long, which would hold up the other messages", _MOVE


def of_shared_requests(
    definition: ProcessDefinition, functions: Iterable[Function]
) -> Iterator[Obstacle]:
    """Yield the reasons why each request to a listener runs alone.

    A request that its group does not finish starts again alone, so it must be safe to repeat from
    its input: it only reads, or its one operation overwrites or deletes a record.
    """
    steps, varying = list(step_roles.nested(definition.steps)), _varying_functions(functions)
    yield from _of_options(definition.options)
    writes = [step for step in steps if step.effect is not Effect.PURE]
    for step in steps:
        yield from _of_step(step, _sharing_problems(step))
        yield from _of_step(step, _expression_problems(step, varying))
        if step.capabilities.responds and any(
            one.effect is not Effect.PURE for one in _following(definition.steps, step)
        ):
            yield Obstacle(f"step {step.path}", "responds before a write", "move it to the end")
    for step in writes:
        yield from _of_step(step, _write_problems(step, is_shared=True))
        yield from _of_step(step, _repeat_problems(step, definition.write_order))
    if writes and _operations_max(definition.steps) > 1:
        yield Obstacle(f"step {writes[0].path}", "needs a checkpoint before or after it", _MOVE)


def _sharing_problems(step: StepNode) -> _Problems:
    spec, declared = step.spec, step.capabilities
    uses_state = spec.changes_state or spec.inside or any(state_usage.reads(step))
    if uses_state or spec.waits or spec.may_block or step.undo or step.when_empty is not None:
        yield "uses state, waits, or has an `undo` or `when_empty`", _MOVE
    elif (
        spec.per.startswith("block")
        or spec.catch_path
        or step.members
        or not step.has_default_on_error
    ):
        yield "repeats its steps or handles errors", _MOVE
    elif step.kind == "operation":
        if step.when is not None or step.verify or step.once_per or step.effect_key or step.paths:
            yield "has a `when`, a `verify` or a key", _MOVE
        if step.effect is Effect.PURE and not declared.reads_together:
            yield "needs a round trip for each request", _MOVE
    elif not declared.responds:
        yield from _local_step_problems(step)
        if not declared.is_quick:
            yield "does more than compute", _MOVE


def _repeat_problems(step: StepNode, order: WriteOrder) -> _Problems:
    plan = order.writes.get(step.path)
    if step.effect is not Effect.IDEMPOTENT or step.writes.kind is WriteKind.APPEND:
        yield "may add a record twice", _MOVE
    if plan is None or not plan.reapplies or plan.skips_written or step.is_over_http:
        yield "cannot simply be sent again", _MOVE
    elif plan.stores_versions or plan.is_opaque or plan.takes_list or order.allows_overlap:
        yield "needs the cluster to compare its records with those of other requests", _MOVE


def _operations_max(steps: Sequence[StepNode]) -> int:
    """Return the most operations that a document can meet, if it takes one path of each step."""
    return sum(
        (step.kind == "operation") + max(map(_operations_max, step.paths.values()), default=0)
        for step in steps
    )


def _following(steps: Sequence[StepNode], first: StepNode) -> Iterator[StepNode]:
    """Yield the steps that a document can reach after `first`, unless its path is ended."""
    at = next(at for at, step in enumerate(steps) if any(one is first for one in step.all_steps()))
    for path in steps[at].paths.values():
        if any(one is first for one in step_roles.nested(path)):
            yield from _following(path, first)
            if path[-1].capabilities.ends_path and path[-1].when is None:
                return
    yield from step_roles.nested(steps[at + 1 :])


def of_ordered_writes(top: Sequence[StepNode]) -> Iterator[Obstacle]:
    """Yield the reasons why the steps cannot share one transaction, in the order of messages.

    All writes must follow from the input alone, and a refused one must only end its document.
    """
    steps = list(step_roles.nested(top))
    writes = [step for step in steps if step.kind == "operation"]
    for step in steps:
        yield from _of_step(step, _independence_problems(step))
    for step in writes:
        yield from _of_step(step, _ordering_problems(step, writes[0]))


def _of_step(step: StepNode, problems: _Problems) -> Iterator[Obstacle]:
    return (Obstacle(f"step {step.path}", *problem) for problem in problems)


def _of_trigger(trigger: TriggerNode) -> Iterator[Obstacle]:
    given = {
        name: trigger.config.anything(name)
        for name in ("dedup", "format", "layout", "schema", "compression")
        if name in trigger.config and trigger.config.has(name)
    }
    if "dedup" in given:
        yield Obstacle("`dedup`", "remembers only the latest keys in batches", _ACCEPT)
    format_ = given.get("format", "json")
    # With a schema, each item of a JSON array is a record. An Avro body may be a container file.
    is_one_json = format_ == "json" and not (given.get("layout") or "schema" in given)
    is_one_record = is_one_json or format_ in ("text", "bytes", "protobuf")
    if not is_one_record or given.get("compression") == "zip":
        problem = "may read several records from a message, which would fail separately in a batch"
        yield Obstacle("the trigger", problem, _ACCEPT)


def _of_options(options: Options) -> Iterator[Obstacle]:
    is_set = {
        "overlap": options.overlap in ("skip", "replace"),
        "on_dead_letter": options.on_dead_letter != "continue",
        "max_failed": options.max_failed != MaxFailed(),
        "timeout": bool(options.timeout_ms),
        "expires": bool(options.expires_ms),
        "deadline": options.deadline is not None,
        "failover": options.failover != "resume",
        "fast_failover": options.fast_failover,
        "isolation": options.isolation != "shared",
    }
    for name in filter(is_set.get, is_set):
        yield Obstacle(f"`options.{name}`", "would apply to a whole batch", "remove it")


def _independence_problems(step: StepNode, *, allows_once: bool = False) -> _Problems:
    """Yield the ways in which a step lets one message affect another."""
    if step.spec.changes_state or any(state_usage.reads(step)):
        yield "uses a variable or a cache, which a batch would share", "use a property (`set`)"
    if step.spec.waits:
        yield "waits, which would hold up the other messages", _MOVE
    if step.undo:
        yield "has an `undo`, which would apply to the whole batch", "remove `undo`"
    if step.when_empty is not None:
        yield "has `when_empty`, which would apply to the whole batch", "remove `when_empty`"
    fails = step.on_error in (OnError.FAIL, OnError.FAIL_DOCUMENT)
    handles_paths = bool(step.paths) and step.on_error is not OnError.DEAD_LETTER
    if not step.has_default_on_error and (fails or handles_paths):
        yield f"has `on_error: {step.on_error}`, which acts differently in a batch", "remove it"
    if step.kind != "operation":
        yield from _local_step_problems(step)
    elif step.effect is Effect.PURE:
        yield (
            "reads before the earlier messages of a batch are written",
            "set `per: batch` if it reads nothing that this process writes",
        )
    elif step.effect is Effect.ONCE and not allows_once:
        has_ledger = "exactly_once" in step.spec.fields
        yield (
            "has a `once` effect, so one request in doubt would hold up the other messages",
            "set `exactly_once: true`" if has_ledger else _ACCEPT,
        )


def _local_step_problems(step: StepNode) -> _Problems:
    spec, declared = step.spec, step.capabilities
    keeps_rows = field_changes_of(step.component) is not None
    if spec.catch_path:
        if step.retries_body or any(one.kind == "operation" for one in step.all_steps()):
            yield "handles outages, which a batch waits out", "use `on_error` instead of `try`"
    elif spec.per == "list" and not spec.by_row:
        yield "works on its whole list, which would span several messages", _ACCEPT
    elif declared.ends_path:
        if declared.copies or ("what" in step.config and step.config.text("what") != "path"):
            yield "does more than end the path of its message", "use a `filter`"
    elif spec.per in ("block:each", "block:paths") or step_roles.may_split(step):
        yield "may divide a message into parts, which would fail separately in a batch", _ACCEPT
    elif not (keeps_rows or declared.raises_error or (spec.by_row and step.names_its_inputs)):
        yield "does not declare that it outputs at most one document for each", _ACCEPT


def _catch_problems(step: StepNode) -> _Problems:
    if not step.capabilities.each:
        yield "would send the whole batch to its `catch`", "remove `each: false`"


def _write_problems(step: StepNode, *, is_shared: bool = False) -> _Problems:
    declared = step.capabilities
    if step.output.mode is not OutputMode.KEEP:
        yield "outputs the response to each message", "set `output: keep`"
    if not declared.writes_batches:
        yield "does not declare that it can write several messages with one request", _ACCEPT
    elif not (declared.writes_in_order or declared.replays_batches):
        yield "does not declare that it can safely repeat a batch after a failover", _ACCEPT
    if step.writes.kind not in _BY_RECORD:
        yield "does not declare what it writes", "set its `write_kind`"
    if declared.adapts_target and not (is_shared and declared.adapts_only_alone):
        yield "chooses column types from all rows of a batch", f"create the table, or {_ACCEPT}"


def _ordering_problems(step: StepNode, first: StepNode) -> _Problems:
    if not step.capabilities.writes_in_order:
        yield "cannot share a transaction with the other writes", _MOVE
    if step.connections != first.connections:
        yield (
            f"and step {first.path} use different connections, so their writes would be reordered",
            "use one connection, or set `per: batch` if their targets are independent",
        )
    is_set = {
        "output": step.output.mode is not OutputMode.KEEP,
        "on_error": step.on_error is OnError.CONTINUE,
        "retry": step.retry is not None,
        "verify": step.verify is not None,
        "effect_key": step.effect_key is not None,
    }
    for name in filter(is_set.get, is_set):
        yield f"needs a transaction of its own for its `{name}`", f"remove `{name}`"


def _expression_problems(step: StepNode, varying: Collection[str]) -> _Problems:
    key = step.once_per.key if step.once_per else None
    settings = (step.when, step.effect_key, key, step.source_version, step.config)
    for expression in state_usage.expressions_in(settings):
        program = expression.program
        used = [token.text for token in tokenize(expression.source) if token.text in varying]
        facts = program.fields.get("execution")
        if "execution" in program.names and not (facts and facts <= _STABLE_FACTS):
            used.append("$execution")
        for name in used:
            yield (
                f"uses `{name}`, whose value the messages of a batch may share",
                "derive the value from the message or from `$trigger`",
            )
    if (
        step.may_read("execution")
        and "execution" not in (step.variables_read or ())
        and step.kind != "operation"
        and not step.capabilities.raises_error
    ):
        yield "may use the execution's ID, which the messages of a batch share", _ACCEPT


def _varying_functions(functions: Iterable[Function]) -> set[str]:
    """Return the functions whose result may differ between executions, also in JavaScript."""
    words = {one.name: set(re.findall(r"\w+", one.source)) for one in functions}
    names = {*_PER_EXECUTION, "execution"}
    while more := {name for name, used in words.items() if used & names} - names:
        names |= more
    return {f"${name}" for name in names - {"execution"}}
