"""Reject options that conflict with `collect`, which starts concurrent executions."""

from collections.abc import Sequence

from molecule.definition.definition import Options, StepNode
from molecule.definition.reading import Reader
from molecule.definition.yaml_guard import Node


def check_options(root: Node, reader: Reader, options: Options, steps: Sequence[StepNode]) -> None:
    """Report an `overlap` that would skip the collected list or cancel its contributors."""
    if options.overlap in ("skip", "replace") and any(step.spec.at_top for step in steps):
        what = (
            f"{options.overlap} cannot be used with a collect step, which starts an execution "
            "while others are still running"
        )
        where = "options.overlap"
        reader.fault(root.items["options"].items["overlap"], where, what, "remove `overlap`")
