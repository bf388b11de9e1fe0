"""The types with which an operation declares its REST routes."""

import re
from dataclasses import KW_ONLY, dataclass
from typing import Final, NamedTuple

from pydantic import BaseModel

_SEGMENT: Final = re.compile(r"{(\w+)(?::path)?}")


class Segment(NamedTuple):
    """The constraints of a path parameter. A `pattern` replaces the limits on its length."""

    name: str
    length_max: int = 256
    doc: str | None = None
    pattern: str | None = None


_USUAL_SEGMENTS: Final = (
    Segment("approval", 160, "Id of the approval."),
    Segment("bulk", 100),
    Segment("connection", 128),
    Segment("credential", 128),
    Segment("dead_letter", 128),
    Segment("execution", 128, "Id of the execution."),
    Segment("key", 4096, "Key of the row. May contain slashes."),
    Segment("node", 64),
    Segment("role", 128),
    Segment("route", 128),
    Segment("site", 128),
    Segment("table", 128),
)


class JsonBody(NamedTuple):
    """A request body whose fields are the action's arguments, validated as they are annotated."""

    name: str
    """The name of the schema in the OpenAPI document."""
    without: tuple[str, ...] = ()
    """The arguments that this route does not accept."""
    strict: bool = True
    """False converts values, such as "1" to 1."""


@dataclass(frozen=True, slots=True)
class BaseRoute:
    """A method and a path, and how the client calls them."""

    request: str
    """The method and the path under `/api/v1`. A parameter `{key:path}` may contain slashes."""
    _: KW_ONLY
    client_name: str = ""
    """The constant in `molecule.client.routes`. Default: the name of the operation's constant."""
    repeatable: bool | None = None
    """Whether the client may send the request again. Default: as the gateway may."""
    wait_s: float | None = None
    """The client's additional timeout. Default: a minute if the operation needs a worker."""

    @property
    def method(self) -> str:
        """The HTTP method."""
        return self.request.partition(" ")[0]

    @property
    def path(self) -> str:
        """The path as the router matches it."""
        return self.request.partition(" ")[2]

    @property
    def template(self) -> str:
        """The path as it is published."""
        return _SEGMENT.sub(r"{\1}", self.path)


@dataclass(frozen=True, slots=True)
class CustomRoute(BaseRoute):
    """A route with its own endpoint in `molecule.api`, because it does more than forward JSON."""


@dataclass(frozen=True, slots=True)
class Route(BaseRoute):
    """A route whose endpoint is derived. Its path parameters, joined by `/`, name the resource."""

    doc: str
    _: KW_ONLY
    name: str = ""
    """The start of the published `operationId`. Default: the operation's name."""
    tag: str = ""
    """The OpenAPI tag. Default: the first segment of the path."""
    body: JsonBody | type[BaseModel] | None = None
    """A model is needed only for rules that the arguments' annotations cannot express."""
    returns: type | None = None
    """The published response model. Default: the operation's `response`."""
    segments: tuple[Segment, ...] = ()
    """The path parameters whose constraints are not the usual ones for their names."""
    allow_stale: bool = False
    """Whether a read defaults to `fresh=false`."""

    def path_parameters(self) -> list[Segment]:
        """Return the path parameters in the order of the path."""
        known = {segment.name: segment for segment in (*_USUAL_SEGMENTS, *self.segments)}
        return [known.get(name, Segment(name)) for name in _SEGMENT.findall(self.path)]
