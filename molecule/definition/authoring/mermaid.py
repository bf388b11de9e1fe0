"""Draw a process as a Mermaid flowchart.

Solid arrows show where documents go. Dotted arrows lead to error handlers, and to `verify` and
`undo` steps. Nodes get generated ids, so user text appears only in escaped labels.
"""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from molecule.definition.process.model import OnError, ProcessDefinition, StepNode
from molecule.model.effect import Effect

_NEEDS_ESCAPE: Final = re.compile(r"[^\w .,/-]|(?<!\w)_|_(?!\w)")


class _Exit(NamedTuple):
    """The start of an arrow whose target is not drawn yet."""

    node: str
    label: str = ""
    is_dotted: bool = False


def flowchart(process: ProcessDefinition) -> str:
    """Return the Mermaid text of a process."""
    chart = _Chart()
    trigger = chart.node("([{}])", [process.name, f"{process.trigger.type} trigger"], [])
    if exits := chart.sequence(process.written_steps, [_Exit(trigger)]):
        chart.node("([{}])", ["end"], exits)
    return "\n".join(["flowchart TD", *(f"  {line}" for line in chart.lines)])


class _Chart:
    def __init__(self) -> None:
        self.lines: list[str] = []
        self._count = 0

    def node(self, shape: str, text: Sequence[str], entries: Sequence[_Exit]) -> str:
        """Add a node with the arrows that lead to it, and return its id."""
        self._count += 1
        name = f"n{self._count}"
        self.lines.append(name + shape.format(_quote(*text)))
        self._connect(entries, name)
        return name

    def sequence(self, steps: Sequence[StepNode], entries: list[_Exit]) -> list[_Exit]:
        """Add consecutive steps, and return the arrows that leave the last one."""
        for step in steps:
            entries = self._step(step, entries)
        return entries

    def _step(self, step: StepNode, entries: list[_Exit]) -> list[_Exit]:
        shape = "[[{}]]" if step.spec.calls else "{{{{{}}}}}" if step.paths else "[{}]"
        name = self.node(shape, [step.label or step.id, _details(step)], entries)
        if step.verify is not None:
            self.sequence(step.verify.steps, [_Exit(name, "verify", is_dotted=True)])
        self.sequence(step.undo, [_Exit(name, "undo", is_dotted=True)])
        if step.on_error is OnError.DEAD_LETTER:
            self.node("[({})]", ["dead letter"], [_Exit(name, "on error", is_dotted=True)])
        declared = step.capabilities
        if declared.raises_error or (declared.ends_path and not declared.copies):
            return [_Exit(name, "otherwise")] if step.when is not None else []
        # A called process has a graph of its own.
        if not step.paths or step.spec.calls:
            return [_Exit(name)]
        return self._paths(step, name)

    def _paths(self, step: StepNode, name: str) -> list[_Exit]:
        if step.spec.per in ("block:each", "block:rounds"):
            body = [inner for steps in step.paths.values() for inner in steps]
            self._connect(self.sequence(body, [_Exit(name, "each")]), name)
            return [_Exit(name, "done")]
        exits: list[_Exit] = []
        cleanup: Sequence[StepNode] = ()
        for path, steps in step.paths.items():
            if step.spec.catch_path and path == "finally":
                cleanup = steps
            elif path.startswith("catch."):
                errors = step.config.catches[int(path.removeprefix("catch."))]
                label = f"catch {', '.join(errors)}".strip()
                exits += self.sequence(steps, [_Exit(name, label, is_dotted=True)])
            else:
                exits += self.sequence(steps, [_Exit(name, path)])
        fallback = step.capabilities.fallback_path
        if fallback and fallback not in step.paths:
            exits.append(_Exit(name, fallback))
        if not cleanup:
            return exits
        arrows = [_Exit(each.node, "finally") for each in exits]
        after = self.sequence(cleanup, arrows or [_Exit(name, "finally", is_dotted=True)])
        return after if exits else []

    def _connect(self, entries: Sequence[_Exit], target: str) -> None:
        for entry in entries:
            label = f"|{_quote(entry.label)}|" if entry.label else ""
            self.lines.append(
                f"{entry.node} {'-.->' if entry.is_dotted else '-->'}{label} {target}"
            )


def _details(step: StepNode) -> str:
    details = [step.type, *step.connections]
    if step.spec.calls:
        details.append(step.component.process or " or ".join(step.component.processes))
    if step.effect is Effect.ONCE:
        details.append("once")
    if step.when is not None:
        details.append("conditional")
    return ", ".join(details)


def _quote(*lines: str) -> str:
    """Return a label in which no character is read as Mermaid, Markdown or HTML syntax."""
    escaped = (
        _NEEDS_ESCAPE.sub(lambda match: f"#{ord(match[0])};", " ".join(line.split()))
        for line in lines
    )
    return f'"{"<br/>".join(escaped)}"'
