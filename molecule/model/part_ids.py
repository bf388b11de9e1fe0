"""Build and parse the ids of parts, the child executions of a distributed `foreach`.

Invariant: the id alone shows whether an execution is a part and identifies its parent.
"""

from typing import Final

from molecule.model.ids import ExecutionId

MARK: Final = "~"
"""This character never occurs in the id of a submitted execution."""


def part_of(execution: str, number: int) -> ExecutionId:
    """Return the id of a part of `execution`. Part numbers start at 1."""
    return ExecutionId(f"{execution}{MARK}{number}")


def whole_of(execution: str) -> ExecutionId | None:
    """Return the id of the parent execution, or None if `execution` is not a part."""
    whole, mark, _ = execution.partition(MARK)
    return ExecutionId(whole) if mark else None


def number_of(part: str) -> int:
    """Return the part number in a part's id."""
    return int(part.partition(MARK)[2])


def between(execution: str) -> tuple[str, str]:
    """Return the string range that contains exactly the ids of the parts of `execution`."""
    return f"{execution}{MARK}0", f"{execution}{MARK}:"
