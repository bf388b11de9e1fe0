"""Check a process that replicates tables, in which a completed execution counts as delivered."""

from collections.abc import Iterator, Sequence

from molecule.definition.process.model import OnError, Options, OutputMode, StepNode, TriggerNode
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.runtime.replicated_tables import SQL_EXTRACT


def check(
    root: YamlNode,
    reader: ValueReader,
    *,
    options: Options,
    trigger: TriggerNode | None,
    steps: Sequence[StepNode],
) -> None:
    """Report the settings with which a table's rows would be lost or written out of order."""
    if trigger is not None and trigger.capabilities.replicates:
        for problem, hint in _problems(options, trigger, steps):
            reader.report(root.items["trigger"], "trigger", f"{trigger.type} {problem}", hint)


def _problems(
    options: Options, trigger: TriggerNode, steps: Sequence[StepNode]
) -> Iterator[tuple[str, str]]:
    if any(step.connections for top in steps for step in top.all_steps()) and not _extracts(
        steps[0], trigger
    ):
        first = f"{{id: read, type: {SQL_EXTRACT}, connection: {trigger.connection}}}"
        yield "needs a first step that reads the rows", f"start the steps with `{first}`"
    if options.concurrency_by is not None or options.overlap:
        yield "orders the executions of each table itself", "remove `concurrency` and `overlap`"
    for step in (step for top in steps for step in top.all_steps()):
        if not any(inner.connections for inner in step.all_steps()):
            continue
        if step.capabilities.needs_all_rows or (
            step.joins_rows and step.capabilities.reapplies_writes
        ):
            yield (
                f"may give step {step.path} only some rows of a table",
                "use a `schedule` with `sql.query` instead",
            )
        if step.joins_rows and trigger.config.text("method") != "full":
            for name in ("mode", "key", "changes"):
                if name in step.config and step.config.anything(name):
                    yield f"chooses whether step {step.path} replaces or merges", f"remove `{name}`"
        if step.spec.catch_path or not (step.on_error is OnError.FAIL or step.handles_only_data):
            handler = "the `try`" if step.spec.catch_path else "`on_error`"
            yield (
                f"would lose the rows for which step {step.path} fails",
                f"remove {handler}; the trigger reads a table again after a failed execution",
            )


def _extracts(step: StepNode, trigger: TriggerNode) -> bool:
    is_plain = step.when is None and step.output.mode is OutputMode.REPLACE
    return is_plain and step.capabilities.replicates and step.connection == trigger.connection
