"""Reject options that conflict with `collect`, which starts concurrent executions."""

from collections.abc import Sequence

from molecule.definition.process.model import Options, StepNode
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader


def check_options(
    root: YamlNode, reader: ValueReader, options: Options, steps: Sequence[StepNode]
) -> None:
    """Report `overlap: skip` or `overlap: replace` in a process with a `collect` step.

    `collect` starts a new execution for the collected list. `skip` would drop that execution, and
    `replace` would cancel the ones that supplied the documents.
    """
    if options.overlap in ("skip", "replace") and any(step.spec.at_top for step in steps):
        what = (
            f"{options.overlap} cannot be used with a collect step, which starts an execution "
            "while others are still running"
        )
        where = "options.overlap"
        reader.report(root.items["options"].items["overlap"], where, what, "remove `overlap`")
