"""The interface through which the engine keeps one step's documents from sharing a file."""

from dataclasses import dataclass
from typing import Final, Protocol, runtime_checkable

from molecule.component.config import Config
from molecule.component.contract import Request
from molecule.component.spec import Field

SAME_PATH: Final = "on_same_path"
OVERWRITE_HINT: Final = f"to keep only the last, set `{SAME_PATH}: overwrite`"
SAME_PATH_FIELD: Final = Field.choice(
    "What to do if two documents of this step would put different content at the same path. "
    "Files that existed before the execution do not count.",
    ("fail", "overwrite"),
    default="fail",
)


@dataclass(frozen=True, slots=True)
class FileOutput:
    """The file that a request creates or replaces."""

    path: str
    content: bytes
    """The content, or bytes that identify it, such as the path that it is moved from."""


@runtime_checkable
class WritesFiles(Protocol):
    """An operation whose requests can replace each other's files."""

    path_field: str
    """The name of the field that holds the file's path."""
    checks_same_path: bool
    """Whether documents fail if they would put different content at the same path."""

    def file_output(self, request: Request) -> FileOutput:
        """Return the file that a prepared request writes."""
        ...


def fails_on_same_path(config: Config) -> bool:
    """Return the step's `on_same_path` setting as a flag."""
    return config.text(SAME_PATH) == "fail"
