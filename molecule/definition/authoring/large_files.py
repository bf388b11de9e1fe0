"""Warn when the records of a large file (`large: true`) would be held in memory at once.

A large file is streamed only if the read is directly followed by a `split` and then a `foreach`. If
other steps come between the read and the `split`, no warning is given.
"""

from collections.abc import Collection
from typing import Final

from molecule.component import streaming_split
from molecule.definition.authoring.likely_mistakes import all_nodes
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode

_REDUCING_STEPS: Final = frozenset({"aggregate", "stop", "return"})
"""Steps that leave an iteration with little or no output when they come last."""


def warn(definition: ProcessDefinition, root: YamlNode, findings: Findings) -> None:
    """Warn about each `split` that would fail and each `foreach` that may buffer the file.

    `root` is the process's YAML. A `foreach` that sets `pass_output` explicitly is not reported.
    """
    decided = {
        (node.line, node.column)
        for _, node in all_nodes(root)
        if node.items.keys() & {"pass_output", "hand_on"}
    }
    for step in definition.all_steps():
        for steps in step.paths.values():
            _check_steps(steps, definition.file, decided, findings)
    _check_steps(definition.steps, definition.file, decided, findings)


def _check_steps(
    steps: tuple[StepNode, ...],
    file: str,
    decided: Collection[tuple[int, int]],
    findings: Findings,
) -> None:
    for index, step in enumerate(steps[1:], start=1):
        # Steps of a called process are checked in their own file.
        if not _reads_large(steps[index - 1]) or step.type != "split" or step.place.file != file:
            continue
        if not streaming_split.can_stream_split(steps, index):
            what = "splitting a large file fails at run time unless the next step is a foreach"
            hint = (
                "add a foreach directly after this step; to summarize the records, put an "
                "aggregate inside it"
            )
            findings.warn((step.place.line, step.place.column), step.path, what, hint)
            continue
        foreach = steps[index + 1]
        position = (foreach.place.line, foreach.place.column)
        if position not in decided and foreach.paths["steps"][-1].type not in _REDUCING_STEPS:
            what = "this foreach keeps the output of all iterations over a large file in memory"
            hint = (
                "set `pass_output: false` to discard the output, or `pass_output: true` "
                "if it is small"
            )
            findings.warn(position, foreach.path, what, hint)


def _reads_large(step: StepNode) -> bool:
    is_large = "large" in step.spec.fields and step.config.boolean("large")
    return is_large and step.output.mode is OutputMode.REPLACE
