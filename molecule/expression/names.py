"""The variables that expressions can read besides the document. They never hold secrets."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.expression.nothing import NOTHING
from molecule.expression.state.shared_state import SharedState
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.records.internal_properties import visible
from molecule.model.types.field_types import nest
from molecule.model.types.typed_values import tagged

BOUND: Final = (
    "trigger",
    "properties",
    "execution",
    "environment",
    "parent",
    "error",
    "result",
    "variables",
)
"""The variables available as `$name`. `properties` comes from the document itself."""
PER_DOCUMENT: Final = frozenset({"trigger", "properties", "error"})
"""The variables that depend on a document's properties."""


class _NotKept:
    """Marks a variable whose value is unavailable after a dead letter is redriven."""


NOT_KEPT: Final = _NotKept()
"""Marks a variable whose value is unavailable because the document was redriven from a dead letter.
Reading the variable raises an error instead of returning nothing.
"""


class _Null:
    """The type of `NULL`."""


NULL: Final = _Null()
"""Binds a variable to JSON null, where None would leave it missing."""


@dataclass(frozen=True, slots=True)
class Names:
    """The values of the expression variables, plus the instant and seed for `$now` and `$random`.

    Values are JSON-like, and None means that the variable is unbound. `error` is `{class, code,
    message, step}`, `environment` is `{name, values}` and `execution` is `{id, process, version,
    started}`.
    """

    trigger: Any = None
    execution: Any = None
    environment: Any = None
    parent: Any = None
    error: Any = None
    result: Any = None
    now_ms: int = 0
    seed: int = 0
    shared: SharedState | None = None
    parent_types: Mapping[str, str] | None = None
    """The field types of `parent`, for a plug-in, which sees no tags."""
    warn: Callable[[str], None] | None = field(default=None, compare=False, repr=False)
    """Adds a warning to the timeline entry of the step that evaluates the expression."""

    @property
    def state(self) -> SharedState:
        """The execution's variables and caches. Raises `StepError` where there are none."""
        if self.shared is None:
            message = "the execution's variables and caches are not available in this field"
            raise StepError(message, error_class=ErrorClass.DATA)
        return self.shared

    @property
    def variables(self) -> Mapping[str, Any]:
        """The value of `$variables`."""
        return self.state.variables

    def with_properties(self, properties: Mapping[str, Any]) -> Names:
        """Return the variables of one document, given those that its batch shares."""
        error = self.error or error_in(properties)
        return replace(self, trigger=properties.get("trigger"), error=error)

    def of_row(self, name: str, properties: Mapping[str, Any]) -> Any:
        """Return one of `PER_DOCUMENT` for a row with these properties, or `NOTHING`."""
        if name == "properties":
            return self.typed(name, properties)
        value = properties.get(name) if name == "trigger" else self.error or error_in(properties)
        return NOTHING if value is None else value

    def typed(self, name: str, properties: Mapping[str, Any]) -> Any:
        """Return a variable with its tags, or None if it is not available."""
        if name == "properties":
            return visible(properties)
        if name == "parent" and self.parent_types:
            return tagged(self.parent, nest(self.parent_types))
        return None if name == "variables" and self.shared is None else getattr(self, name)

    def exposed(self, result: Any) -> Any:
        """Return a typed result in the form in which the holder of these variables may see it."""
        return result

    def bound(self, wanted: tuple[str, ...], properties: Mapping[str, Any]) -> dict[str, Any]:
        """Return the values of the `wanted` variables that are bound.

        Raises `StepError` (data) if one of them is `NOT_KEPT`.
        """
        bindings: dict[str, Any] = {}
        for name in wanted:
            value = visible(properties) if name == "properties" else getattr(self, name)
            if value is NOT_KEPT:
                raise StepError(
                    f"${name} is not available: this document was redriven from a dead "
                    "letter that was stored without it; retry the original execution",
                    error_class=ErrorClass.DATA,
                    error_code="not_kept",
                )
            if value is not None:
                bindings[name] = None if value is NULL else value
        return bindings


def error_in(properties: Mapping[str, Any]) -> object:
    """Return the error that `validate` or `on_error: continue` attached to a document."""
    error = properties.get("error")
    return (
        error if isinstance(error, dict) and error.keys() >= {"class", "code", "message"} else None
    )
