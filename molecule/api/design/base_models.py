"""Define the base classes of the design API's models."""

from pydantic import BaseModel, ConfigDict


class Body(BaseModel):
    """A request, which may have no unknown fields."""

    model_config = ConfigDict(defer_build=True, extra="forbid", frozen=True, strict=True)


class Shape(BaseModel):
    """A response or a part of one."""

    model_config = ConfigDict(defer_build=True)
