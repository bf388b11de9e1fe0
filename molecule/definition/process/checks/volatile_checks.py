"""Reject the features that a process with `durability: volatile` cannot use.

Nothing about a volatile execution is stored, so every feature that needs stored state is rejected.

Invariant: a process that passes these checks has no external effects, however often its steps run.
"""

from collections.abc import Sequence
from typing import Final

from molecule.definition.process.model import (
    OnError,
    Options,
    ProcessDefinition,
    StepNode,
    TriggerNode,
)
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.effect import Effect
from molecule.model.errors import Finding
from molecule.model.settings.connection_gate_policy import GatePolicy

VOLATILE: Final = "volatile"
_ALLOWED_OPTIONS: Final = (
    "durability",
    "timeout",
    "runs_at",
    "missing_fields",
    "optional_fields",
)
"""The options that still apply when an execution is not stored."""
_WITH: Final = "with `durability: volatile`"
_REMOVE_HINT: Final = "remove this setting or `durability`"


def check(
    root: YamlNode,
    reader: ValueReader,
    *,
    options: Options,
    trigger: TriggerNode | None,
    steps: Sequence[StepNode],
    file: str,
) -> None:
    """Report each option, trigger and step, at any depth, that a volatile process cannot use.

    An error in a called process is reported at the `durability` option, with the step's path.
    """
    if options.durability != VOLATILE:
        return
    options_node = root.items["options"]
    for name, node in options_node.items.items():
        if name not in _ALLOWED_OPTIONS:
            what = f"has no effect {_WITH}, because executions are not stored"
            reader.report(node, f"options.{name}", what, _REMOVE_HINT)
    if trigger is not None:
        _check_trigger(root, reader, trigger)
    durability_node = options_node.items["durability"]
    for top in steps:
        for step in top.all_steps():
            conflict = _conflict(step)
            if conflict is not None:
                is_own = step.place.file == file
                node = (
                    YamlNode("scalar", step.place.line, step.place.column)
                    if is_own
                    else durability_node
                )
                reader.report(node, f"step {step.path} ({step.type})", *conflict)


def _check_trigger(root: YamlNode, reader: ValueReader, trigger: TriggerNode) -> None:
    node = root.items.get("trigger", root)
    listening = trigger.listening
    if trigger.consumes:
        what = (
            f"{trigger.type} cannot be used {_WITH}, which requires a caller that waits for "
            "the result"
        )
        reader.report(node, "trigger", what, "use manual or http.listen, or remove `durability`")
    if listening is not None and listening.reply != "result":
        what = f"must be result {_WITH}, because the caller has to wait for the execution"
        reader.report(node.items.get("reply", node), "trigger.reply", what)
    if "dedup" in node.items and trigger.config.has("dedup"):
        what = f"has no effect {_WITH}, because idempotency keys are not stored"
        reader.report(node.items["dedup"], "trigger.dedup", what, _REMOVE_HINT)


def _conflict(step: StepNode) -> tuple[str, str] | None:
    if step.effect is not Effect.PURE:
        what = f"steps must be read-only {_WITH}, but this step has effect {step.effect}"
        return what, "remove `durability`, or set `effect: pure` if the request only reads"
    if step.spec.inside == "cluster":
        return f"this step needs the cluster's log, which {VOLATILE} executions bypass", ""
    if step.capabilities.spread:
        return (
            f"`spread` starts child executions through the cluster's log, which {VOLATILE} "
            "executions bypass"
        ), ""
    if step.spec.waits or step.retries_body:
        return f"steps cannot wait {_WITH}, because a waiting execution has to be stored", ""
    if step.on_error is OnError.DEAD_LETTER:
        return f"`on_error: dead_letter` cannot be used {_WITH}, because it stores the document", ""
    return None


def check_gates(
    definition: ProcessDefinition, gates: Sequence[GatePolicy], findings: list[Finding]
) -> None:
    """Report each connection gate of a volatile process, because gates need the log."""
    if definition.options.durability != VOLATILE:
        return
    for gate in gates:
        if gate.is_gated:
            place = definition.trigger.place
            what = (
                f"the connection {gate.connection} sets `breaker`, `rate` or "
                "`concurrency`; these need"
            )
            what += f" the cluster's log, which {VOLATILE} executions bypass"
            hint = "use a connection without these settings, or remove `durability`"
            where = "options.durability"
            findings.append(Finding(definition.file, place.line, place.column, where, what, hint))
