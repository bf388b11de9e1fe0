"""Read `accept_warnings`, by which an author states that a refused or warned-of result is meant.

A code is accepted by the step, by a block or a `call` around the step, or at the top of its file.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final, NamedTuple

from molecule.definition.analysis import step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax import removed_settings
from molecule.definition.syntax.findings import Refusal, did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.errors import Finding

FIELD: Final = "accept_warnings"
_CODES: Final = frozenset(code.value for code in WarningCode)


def check(node: YamlNode, where: str, reader: ValueReader) -> None:
    """Report each entry of a process's or a step's field that is not a code."""
    where = f"{where}.{FIELD}".removeprefix(".")
    for entry in _entries(node):
        if (code := reader.text(entry, where)) is not None and code not in _CODES:
            hint = removed_settings.WARNING_CODES.get(code) or did_you_mean(
                code, _CODES, or_all=False
            )
            hint = hint or "copy the code from the brackets at the end of the warning"
            position = (entry.line, entry.column)
            reader.findings.refuse(position, where, f"unknown warning code {code}", hint)


def accepts(definition: ProcessDefinition, step: StepNode, code: WarningCode) -> bool:
    """Return whether a step, or one around it, accepts a code."""
    steps = (one for one in definition.declared_steps() if code in one.accepted_warnings)
    return any(one.path == step.path or step_roles.is_inside(step.path, one) for one in steps)


class Question(NamedTuple):
    """A wrong result that only the author can rule out. Every environment refuses it until then."""

    code: WarningCode
    what: str
    fix: str
    intent: str
    """The case in which the step is right as it is, as a clause that follows "if"."""

    def at(self, place: tuple[str, int, int], where: str) -> Refusal:
        """Return the refusal for a place that does not accept the code."""
        hint = f"{self.fix}; if {self.intent}, add `{FIELD}: [{self.code}]` instead"
        return Refusal(*place, where, self.what, hint, self.code)

    def about(self, definition: ProcessDefinition, step: StepNode) -> list[Refusal]:
        """Return the refusal of a step, or none if it accepts the code."""
        place = (step.place.file, step.place.line, step.place.column)
        return [] if accepts(definition, step, self.code) else [self.at(place, step.path)]


def codes_at(root: YamlNode, line: int, column: int) -> set[str]:
    """Return the codes that a file accepts at a position."""
    return {entry.text for node in enclosing(root, line, column) for entry in _entries(node)}


def codes_of(node: YamlNode) -> frozenset[str]:
    """Return the codes that a step or a process lists itself."""
    return frozenset(entry.text for entry in _entries(node))


def is_accepted(warning: Finding, root: YamlNode) -> bool:
    """Return whether a warning has a code that its file, whose YAML is `root`, accepts."""
    return bool(warning.code) and warning.code in codes_at(root, warning.line, warning.column)


def step_of(warning: Finding, definition: ProcessDefinition, root: YamlNode) -> str:
    """Return the ID of the innermost step around a warning, or "" if it is outside the steps."""
    places = {
        (step.place.line, step.place.column)
        for step in definition.declared_steps()
        if step.place.file == warning.file
    }
    steps = [
        node.items["id"].text
        for node in enclosing(root, warning.line, warning.column)
        if (node.line, node.column) in places and "id" in node.items
    ]
    return steps[-1] if steps else ""


def refusal(warning: Finding, step: str, environment: str) -> Finding:
    """Return the error by which a strict environment refuses a warning about a step or process."""
    if not warning.code or FIELD in warning.hint:
        return warning  # The refusal of a stored version already says what to do.
    place = f"step {step}" if step else "the top of the file"
    choice = (
        f"{environment} is strict, so fix this, or accept the risk by adding "
        f"`{FIELD}: [{warning.code}]` to {place}"
    )
    return replace(warning, hint=f"{warning.hint}; {choice}".removeprefix("; "))


def _entries(node: YamlNode) -> list[YamlNode]:
    if (listed := node.items.get(FIELD)) is None:
        return []
    return listed.elements if listed.kind == "list" else [listed]


def enclosing(root: YamlNode, line: int, column: int) -> Iterator[YamlNode]:
    """Yield the nodes that contain a position, from the root inwards."""
    node: YamlNode | None = root
    while node is not None:
        yield node
        starts = [(node.keys[key], item) for key, item in node.items.items()]
        starts += [((item.line, item.column), item) for item in node.elements]
        node = next((item for start, item in reversed(starts) if start <= (line, column)), None)
