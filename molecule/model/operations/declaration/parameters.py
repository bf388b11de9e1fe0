"""The type with which query parameters are declared, and those that many reads share."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from molecule.model.responses.sensitivity import METADATA, Sensitivity
from molecule.model.settings.hybrid_settings import Allowed


@dataclass(frozen=True, slots=True)
class Parameter:
    """A query parameter. A name ending in `.` is a prefix: `track.` matches `track.NAME`."""

    name: str
    doc: str
    kind: str = "text"
    """One of `text`, `state`, `instant`, `duration`, `count` and `flag`."""
    sensitivity: Sensitivity | None = None
    """What a hub could learn by sending the parameter. Without one, a site refuses it."""
    opt_in: Allowed | None = None
    """The entry of `site.allow` that the parameter needs, in addition to its operation's."""


WAIT: Final = Parameter(
    "wait", "How long to wait for the execution to finish, such as `30s` or `500ms`.", "duration"
)
LIMIT: Final = Parameter("limit", "Maximum number of items per page.", "count", METADATA)
CURSOR: Final = Parameter(
    "cursor", "Pagination cursor: the `next` value of the previous page.", sensitivity=METADATA
)
FRESH: Final = Parameter(
    "fresh",
    "If `true`, the result includes everything committed before this request. Otherwise "
    "it comes from this node's replica, which may lag by up to one lease. If `false`, a node "
    "without a leader returns its last known state, marked with `stale_view`, instead of 503.",
    "flag",
)
PAGE: Final = (LIMIT, CURSOR, FRESH)
ENVIRONMENT: Final = Parameter("environment", "Name of the environment.", sensitivity=METADATA)
PROCESS: Final = Parameter("process", "Name of the process.", sensitivity=METADATA)
DEPLOYMENT_FILTERS: Final = (
    ENVIRONMENT,
    PROCESS,
    Parameter("search", "Text that the name of the process contains.", sensitivity=METADATA),
)


def find_parameter(name: str, parameters: Iterable[Parameter]) -> Parameter | None:
    """Return the parameter that has this name, or is a prefix of it."""
    for parameter in parameters:
        if parameter.name.endswith("."):
            if name.startswith(parameter.name) and name != parameter.name:
                return parameter
        elif name == parameter.name:
            return parameter
    return None
