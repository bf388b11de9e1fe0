"""Build the model that validates a request body from the `TypedDict` of an action's arguments."""

import functools
from typing import Annotated, Any, NotRequired, Required, get_args, get_origin

from pydantic import BaseModel, create_model
from pydantic.fields import FieldInfo

from molecule.model.operations.declaration.routes import JsonBody
from molecule.model.schemas.base_models import Body, ClosedModel


@functools.cache
def body_model(body: JsonBody, arguments: Any) -> type[BaseModel]:
    """Return a model that has the arguments as its fields, and rejects any other field."""
    fields = {
        name: _field(hint, is_required=name in arguments.__required_keys__)
        for name, hint in arguments.__annotations__.items()
        if name not in body.without
    }
    base = Body if body.strict else ClosedModel
    return create_model(body.name, __base__=base, __doc__=arguments.__doc__, **fields)


def _field(hint: Any, *, is_required: bool) -> Any:
    if get_origin(hint) in (Required, NotRequired):
        (hint,) = get_args(hint)
    value_type, *markers = get_args(hint) if get_origin(hint) is Annotated else (hint,)
    has_default = any(isinstance(each, FieldInfo) and not each.is_required() for each in markers)
    if is_required or has_default:
        return hint
    # A caller may send null for an optional argument, which the gateway then leaves out.
    nullable = value_type | None
    return (Annotated[nullable, *markers] if markers else nullable), None
