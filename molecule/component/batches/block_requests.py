"""The values that an operation with nested steps exchanges with the parser and the worker."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from molecule.component.contract import Request
from molecule.model.types.field_types import FieldTypes


@dataclass(frozen=True, slots=True)
class Member:
    """A nested step. The setting that `Spec.members` names lists them all in file order."""

    settings: tuple[object, ...]
    """Everything that decides the step's result, for the analyses of the block's settings."""
    component: object = field(compare=False)
    is_operation: bool
    is_independent: bool
    """Whether it may run for many documents before the next step runs for the first."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BlockRequest(Request):
    """The request of a block, for one document or for a batch."""

    count: int
    is_batch: bool
    run: Callable[[Any, Sequence[int]], Awaitable[list[tuple[Any, FieldTypes]]]]
    """Runs the nested steps with a client, for the documents at these indexes, and returns the
    result of each. Raises `StepError`.
    """
