"""The interface of the triggers whose source can be read without consuming it."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Protocol, runtime_checkable

from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError


@dataclass(frozen=True, slots=True)
class TriggerSample:
    """At least one document, as the trigger would submit it from the file or table `source`."""

    source: str
    documents: Sequence[Document]
    problems: Sequence[str] = ()
    """The records that were skipped, each with its position and the reason."""


@runtime_checkable
class SampledTrigger(Protocol):
    """A trigger that can show its input to the designer."""

    async def sample(self, client: Any, count: int) -> TriggerSample:
        """Return up to `count` documents, and change nothing. Raises `StepError`."""
        ...


def no_sample(message: str) -> StepError:
    """Return the error for a source that has nothing to show."""
    return StepError(message, error_class=ErrorClass.PERMANENT, error_code="no_sample")
