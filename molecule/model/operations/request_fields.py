"""Look up the declared sensitivity of each argument or query parameter in a request."""

from collections.abc import Iterator, Mapping
from types import NoneType, UnionType
from typing import Annotated, Any, NamedTuple, NotRequired, Required, Union, get_args, get_origin

from molecule.model.operations.declaration.base import ActionOperation, Operation, ReadOperation
from molecule.model.operations.declaration.parameters import find_parameter
from molecule.model.operations.declaration.placement import (
    IDEMPOTENCY_KEY,
    MAY_BE_EMPTY,
    NeedsOptIn,
)
from molecule.model.responses.sensitivity import METADATA, FilteredAs, Sensitivity
from molecule.model.settings.hybrid_settings import Allowed


class UsedField(NamedTuple):
    """A condition for relaying one field. An unknown or unmarked field has no sensitivity."""

    name: str
    sensitivity: Sensitivity | None = None
    opt_in: Allowed | None = None
    except_for: tuple[object, ...] = ()


def used_fields(operation: Operation, given: Mapping[str, Any]) -> Iterator[UsedField]:
    """Yield the conditions of every field in a request, including nested ones."""
    if isinstance(operation, ActionOperation):
        yield from _walk("arguments", operation.arguments, given)
        return
    declared = operation.query if isinstance(operation, ReadOperation) else ()
    for name in given:
        parameter = find_parameter(name, declared)
        yield (
            UsedField(name, parameter.sensitivity, parameter.opt_in)
            if parameter
            else UsedField(name)
        )


def declared_fields(operation: Operation) -> Iterator[UsedField]:
    """Yield the conditions of every field that a request could have."""
    if operation.relay and operation.relay.name_needs:
        yield UsedField("key", Sensitivity((operation.relay.name_needs,)))
    if isinstance(operation, ActionOperation):
        yield from _declared("arguments", operation.arguments)
    elif isinstance(operation, ReadOperation):
        yield from (UsedField(each.name, each.sensitivity, each.opt_in) for each in operation.query)


def idempotency_keys(operation: Operation) -> list[str]:
    """Return the names of the arguments that are marked as idempotency keys."""
    hints = operation.arguments.__annotations__ if isinstance(operation, ActionOperation) else {}
    return [name for name, hint in hints.items() if IDEMPOTENCY_KEY in get_args(hint)]


def _declared(name: str, hint: Any) -> Iterator[UsedField]:
    if isinstance(hint, Sensitivity):
        yield UsedField(name, hint)
    elif isinstance(hint, NeedsOptIn):
        yield UsedField(name, METADATA, hint.opt_in, hint.except_for)
    elif _is_record(hint):
        for key, field in hint.__annotations__.items():
            yield from _declared(key, field)
    else:
        for part in (hint.hint,) if isinstance(hint, FilteredAs) else get_args(hint):
            yield from _declared(name, part)


def _walk(name: str, hint: Any, value: Any) -> Iterator[UsedField]:
    origin = get_origin(hint)
    inner = [each for each in get_args(hint) if each is not NoneType]
    if origin is Annotated:
        yield from _annotated(name, inner[0], inner[1:], value)
    elif origin in (Required, NotRequired, Union, UnionType):
        for alternative in inner:
            yield from _walk(name, alternative, value)
    elif origin is list and isinstance(value, list) and _is_record(inner[0]):
        for item in value:
            yield from _walk(name, inner[0], item)
    elif _is_record(hint) and isinstance(value, Mapping):
        for key, item in value.items():
            yield from _walk(key, hint.__annotations__.get(key), item)
    else:
        yield UsedField(name)


def _annotated(name: str, hint: Any, markers: list[Any], value: Any) -> Iterator[UsedField]:
    is_marked = False
    for marker in markers:
        if isinstance(marker, Sensitivity):
            is_marked = True
            is_exempt = MAY_BE_EMPTY in markers and value in (None, "")
            yield UsedField(name, METADATA if is_exempt else marker)
        elif isinstance(marker, NeedsOptIn) and value not in marker.except_for:
            yield UsedField(name, METADATA, marker.opt_in, marker.except_for)
        elif isinstance(marker, FilteredAs):
            hint = marker.hint
    if not is_marked:
        yield from _walk(name, hint, value)


def _is_record(hint: Any) -> bool:
    return hasattr(hint, "__required_keys__")
