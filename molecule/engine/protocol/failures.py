"""Represent step errors as values, and classify and match them.

`operations/retries.py` decides about retries.

Invariant: an effect counts as certainly not done only if nothing was sent or the error class
guarantees it.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.component.batches.contract import refused_rows
from molecule.definition.process.model import StepNode
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.effect import PARTIAL_CODES, Blame, ErrorClass, names_of_error
from molecule.model.errors import StepError
from molecule.model.runtime.failures import error_details
from molecule.model.runtime.failures.failure_causes import cause_of

CERTAINLY_NOT_DONE: Final = frozenset(
    {
        ErrorClass.TRANSIENT_DEFINITE,
        ErrorClass.PERMANENT,
        ErrorClass.DATA,
        ErrorClass.RAISED,
    }
)
"""Error classes which mean that the effect was rejected, by the target system or before sending."""
OUTPUT_ERROR_CODE: Final = "output"
"""The request succeeded, but its response could not be applied to the document."""
RESULT_KEPT_CODE: Final = "result_unused"
"""The same, for a document that holds the response, so that its redrive sends nothing."""
APPLIED_CODES: Final = PARTIAL_CODES | {OUTPUT_ERROR_CODE, RESULT_KEPT_CODE}
"""The codes of requests that have had an effect although their step failed."""
_REFUSED_LIMITS: Final = frozenset({"too_large"})
"""Codes of the class `limit` for a refused request. Other limits may concern its response."""

MAY_NOT_RECUR: Final = frozenset(
    {ErrorClass.LIMIT, ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN}
)
"""Error classes that may not recur for another owner, which may have more time or capacity."""


@dataclass(frozen=True, slots=True)
class Suspect:
    """The paths in a step's input that an error is about, and what is wrong with their values."""

    step: StepNode
    document: Document
    paths: Sequence[tuple[str | int, ...]]
    problem: str


@dataclass(frozen=True, slots=True)
class Failure:
    """An error of one document at one step, either final or about to be retried."""

    error_class: ErrorClass
    code: str
    message: str
    step: str = ""
    after_ms: int = 0
    """The delay that the target system requested before the next try."""
    response: str = ""
    """Further fields of `$error` that describe the target's response (`encode_response`). They stay
    encoded, because readers of a checkpoint would mistake their keys for its own.
    """
    row: int | None = field(default=None, compare=False)
    """For a write of several documents, the index of the one that probably caused the error."""
    details: error_details.Details | None = field(default=None, compare=False)
    refused: Mapping[int, Failure] | None = field(default=None, compare=False, repr=False)
    """For a write of several documents, the own failure of each that is known to fail, by index."""
    is_login_rejected: bool = field(default=False, compare=False, repr=False)
    blame: Blame | None = field(default=None, compare=False, repr=False)
    suspect: Suspect | None = field(default=None, compare=False, repr=False)
    """For a transaction, the input of the nested step that has failed."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "message", escape_invalid(self.message))

    def at(self, step: str) -> Failure:
        """Return this failure attributed to `step`, unless it already names a step."""
        return self if self.step else replace(self, step=step)

    def describe(self) -> str:
        """Return the step and message, to cite this failure as the cause of another."""
        return f"in step {self.step}: {self.message}"

    def matches(self, wanted: Iterable[str]) -> bool:
        """Return True if this failure's class or code is in `wanted`."""
        return not names_of_error(self.error_class, self.code).isdisjoint(wanted)

    def to_dict(self) -> dict[str, Any]:
        """Return the failure as checkpoints store it. `as_variable` turns this into `$error`."""
        stored = {
            "class": self.error_class.value,
            "code": self.code,
            "message": self.message,
            "step": self.step,
        }
        return {**stored, "response": self.response} if self.response else stored


def is_refusal(error_class: str, code: str) -> bool:
    """Return whether an error guarantees that its request had no effect."""
    if error_class == ErrorClass.LIMIT:
        return code in _REFUSED_LIMITS
    return error_class in CERTAINLY_NOT_DONE


def as_variable(stored: dict[str, Any]) -> dict[str, Any]:
    """Return the value that expressions see as `$error`, given the result of `Failure.to_dict`."""
    if "response" not in stored:
        return stored
    own = {name: value for name, value in stored.items() if name != "response"}
    return {**decode_response(stored["response"]), **own}


def encode_response(fields: Mapping[str, Any]) -> str:
    """Encode the fields that describe a response, for `Failure.response`."""
    return payload.encode_value(fields, in_order=True).decode()


def decode_response(encoded: str) -> dict[str, Any]:
    """Decode the result of `encode_response`."""
    return dict(payload.decode_value(encoded.encode()))


def escape_invalid(text: str) -> str:
    """Escape invalid characters so that checkpoints and the log can store `text`."""
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()


def from_error(error: StepError) -> Failure:
    """Convert a component's error to a failure; a re-raised error keeps its original step."""
    step = str(error.facts.get("failed_step", ""))
    after = error.facts.get("retry_after_ms")
    after_ms = after if isinstance(after, int) else 0
    fields = error.facts.get("response")
    response = encode_response(fields) if fields and isinstance(fields, dict) else ""
    row = error.facts.get("row")
    row = row if isinstance(row, int) else None
    details = error_details.from_facts({**error.facts, "cause": cause_of(error)})
    refused = {index: from_error(one) for index, one in refused_rows(error).items()} or None
    return Failure(
        error.error_class,
        error.error_code,
        error.message,
        step,
        after_ms,
        response,
        row,
        details,
        refused,
        error.is_login_rejected,
        error.blame,
    )


def from_dict(bound: Mapping[str, Any]) -> Failure:
    """Rebuild a failure from the result of `Failure.to_dict`."""
    return Failure(
        ErrorClass(bound["class"]),
        bound["code"],
        bound["message"],
        bound["step"],
        response=bound.get("response", ""),
    )
