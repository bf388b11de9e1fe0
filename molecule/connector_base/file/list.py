"""The base class of the operations that list files on a node, a file server or a bucket."""

import datetime as dt
import fnmatch
from collections.abc import Mapping
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.spec import Field
from molecule.connector_base.file.connector import FileInfo, check_name
from molecule.connector_base.file.path_style import PathStyle
from molecule.expression.expression import data_error
from molecule.expression.places import within
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError

_FILES_MAX: Final = 100_000


FIELDS: Final[Mapping[str, Field]] = {
    "path": Field.template(
        "Folder to list, relative to the connection root. Empty means the root.", default=""
    ),
    "pattern": Field.template(
        "File name pattern, such as `orders-*.csv`. Folders and hidden files never match.",
        default="*",
    ),
    "order": Field.choice(
        "Sort the files by `name`, or by `age` with the oldest first.",
        ("name", "age"),
        default="name",
    ),
    "rows": Field.choice(
        "`each` outputs one document per file; `all` outputs one list.",
        ("each", "all"),
        default="each",
    ),
    "files_max": Field.integer(
        "Fail if more than this many files match.", default=1_000, minimum=1, maximum=_FILES_MAX
    ),
}


class BaseList(CoreCapabilities):
    """Base class of the local and remote list operations.

    Each output has `path` (in the form that other operations accept), `name`, `size`, `modified`
    and `stamp`.
    """

    data_flow = DataFlow(Extent.WHOLE, Records.SPLITS, reads_document=False, is_list=True)
    handles_files = True
    effect = Effect.PURE
    default_output = "replace"
    paths = PathStyle()

    def __init__(self, config: Config) -> None:
        self._path = within(config.template("path"), self.paths.place)
        self._pattern = config.template("pattern")
        self._by_age = config.text("order") == "age"
        self._rows = config.text("rows")
        self._files_max = config.integer("files_max")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the folder and the name pattern."""
        folder = self.paths.normalize(self._path.text(document, context.names))
        pattern = self._pattern.text(document, context.names)
        if folder:
            check_name(folder)
        if not pattern or "/" in self.paths.comparable(pattern) or pattern.startswith("."):
            raise data_error(
                "pattern: must not be empty, contain `/` or start with `.`", field="pattern"
            )
        description = f"{folder}/{pattern}" if folder else pattern
        return Request(f"list {description}", {"path": folder, "pattern": pattern})

    def add(self, file: FileInfo, files: list[FileInfo], folder: str) -> None:
        """Append `file` to `files` if it is a regular file.

        Raises `StepError` if that would exceed `files_max`.
        """
        if not file.is_file:
            return
        if len(files) == self._files_max:
            raise StepError(
                f"{folder}: more than {self._files_max} files match (files_max)",
                error_class=ErrorClass.LIMIT,
                error_code="files_max",
            )
        files.append(file)

    def reply(self, files: list[FileInfo], folder: str) -> Reply:
        """Sort the files and return them as a reply."""
        files.sort(key=lambda file: (file.modified_ns if self._by_age else 0, file.name))
        values = tuple(_to_output(folder, file) for file in files)
        return Reply((list(values),) if self._rows == "all" else values, f"{len(files)} files")


def matches_pattern(name: str, pattern: str) -> bool:
    """Return whether `name` matches `pattern` and is not a hidden file."""
    return not name.startswith(".") and fnmatch.fnmatchcase(name, pattern)


def _to_output(folder: str, file: FileInfo) -> dict[str, Any]:
    try:
        file.name.encode()
    except UnicodeEncodeError:
        raise data_error(f"{folder}: the name {file.name!a} is not UTF-8", field="path") from None
    modified = dt.datetime.fromtimestamp(file.modified_ns // 10**9, dt.UTC)
    return {
        "path": f"{folder}/{file.name}" if folder else file.name,
        "name": file.name,
        "size": file.size,
        "modified": modified.isoformat().replace("+00:00", "Z"),
        "stamp": file.stamp,
    }
