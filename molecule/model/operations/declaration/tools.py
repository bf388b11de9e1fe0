"""The type with which an operation is offered to AI assistants as an MCP tool."""

from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass, field
from typing import Any

ToolResult = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Tool:
    """A tool that calls its operation's route, and has the route's arguments and description."""

    name: str
    """Has no underscore, so that it is never the `ENVIRONMENT_PROCESS` of a process's tool."""
    advice: str = ""
    """Follows the route's description, and says how an assistant should use the tool."""
    _: KW_ONLY
    without: tuple[str, ...] = ()
    """The parameters and body fields of the route that the tool does not accept."""
    defaults: Mapping[str, Any] = field(default_factory=dict)
    """Values for omitted arguments, including those in `without`."""
    takes_draft: bool = False
    """Whether the argument `draft` can name a saved draft, instead of sending its files."""
    read_only: bool = True
    joins: str = ""
    """A list in the response. The tool follows `next`, and joins this list of all pages."""
    shorten: Callable[[ToolResult], ToolResult] | None = None
    """Removes the parts of a response that an assistant does not need."""

    def __post_init__(self) -> None:
        if "_" in self.name:
            raise ValueError(f"the tool {self.name} could hide a process's tool; use hyphens")


def item_fields(*names: str) -> Callable[[ToolResult], ToolResult]:
    """Return a `Tool.shorten` that keeps only these fields of a page's items."""

    def shorten(page: ToolResult) -> ToolResult:
        items = [{name: item[name] for name in names if name in item} for item in page["items"]]
        return {**page, "items": items}

    return shorten
