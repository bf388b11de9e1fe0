"""The base class of the operations that move a file on a node or a file server.

Where a file cannot be marked, a move takes two requests. The first only looks at the file. The
second holds its version marker (stamp) and is committed before it is sent, so a retry can compare.
"""

from collections.abc import Mapping
from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Request, StepContext
from molecule.component.file_path_conflicts import (
    SAME_PATH,
    SAME_PATH_FIELD,
    FileOutput,
    fails_on_same_path,
)
from molecule.component.purposes import Purpose
from molecule.component.spec import Field
from molecule.component.writes import Writes
from molecule.connector_base.file.connector import FileInfo, check_name
from molecule.connector_base.file.path_style import PathStyle
from molecule.expression.expression import data_error
from molecule.expression.places import within
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass, WriteKind
from molecule.model.errors import StepError

FIELDS: Final[Mapping[str, Field]] = {
    "path": Field.template("Path of the file, relative to the connection root."),
    "to": Field.template(
        "Destination, relative to the connection root. End the path with `/` to keep the file name."
    ),
    "if_exists": Field.choice(
        "What to do if the destination already exists.", ("fail", "replace"), default="fail"
    ),
    SAME_PATH: SAME_PATH_FIELD,
}


class BaseMove(CoreCapabilities):
    """Base class of the local and remote move operations."""

    purpose = Purpose.HOUSEKEEPING
    handles_files = True
    writes = Writes(WriteKind.OVERWRITE, consumes=True)
    effect = Effect.IDEMPOTENT
    overlap_hazard = "checks and moves a file in separate operations"
    default_output = "keep"
    paths = PathStyle()
    path_field = "to"

    def __init__(self, config: Config) -> None:
        self._path = within(config.template("path"), self.paths.place)
        self._to = within(config.template("to"), self.paths.place)
        self.replaces = config.text("if_exists") == "replace"
        # Without `replace`, the second move to a path fails anyway.
        self.checks_same_path = self.replaces and fails_on_same_path(config)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the source and destination paths."""
        name = self.paths.normalize(self._path.text(document, context.names))
        to = self.paths.normalize(self._to.text(document, context.names))
        if to.endswith("/"):
            to += name.rpartition("/")[2]
        check_name(name)
        check_name(to)
        if to == name:
            raise data_error(f"to: {name} is the same as the source path", field="to")
        return Request(f"move {name} to {to}", {"path": name, "to": to})

    def file_output(self, request: Request) -> FileOutput:
        """Return the destination, with the source path standing for its content."""
        to = self.paths.comparable(request.body["to"])
        return FileOutput(to, request.body["path"].encode(errors="surrogatepass"))


def stamped_request(
    request: Request, call: CallContext, source: FileInfo | None, target: FileInfo | None
) -> Request | None:
    """Return the request with the stamps of both files, or None if the move can be sent now."""
    if "stamp" in request.body or call.is_once:  # A `once` request is never repeated.
        return None
    stamps = {"stamp": _stamp(source), "replaced_stamp": _stamp(target)}
    return Request(request.target, request.body | stamps)


def is_already_moved(
    request: Request, call: CallContext, source: FileInfo | None, target: FileInfo | None
) -> bool:
    """Return True if the file that a stamped request describes has reached its destination.

    Raises `StepError` if it has not, and the source is gone or may be a new file.
    """
    name, to, stamp = request.body["path"], request.body["to"], request.body.get("stamp")
    is_at_source = _stamp(source) == stamp
    if _stamp(target) == stamp and not (is_at_source and request.body["replaced_stamp"] == stamp):
        return True
    if source is None:
        note = f"; {to} exists, but this execution is not known to have moved it" if target else ""
        raise not_found_error(name, note)
    if stamp is not None and call.may_repeat and not is_at_source:
        raise StepError(
            f"{name}: the file changed after an interrupted move, and may be a new one; check "
            f"whether the earlier file reached {to}",
            error_class=ErrorClass.PERMANENT,
            error_code="changed",
        )
    return False


def _stamp(file: FileInfo | None) -> str:
    return file.stamp if file is not None else ""


def not_found_error(name: str, note: str = "") -> StepError:
    """Return the error for a file that does not exist."""
    return StepError(
        f"{name}: no such file{note}", error_class=ErrorClass.PERMANENT, error_code="not_found"
    )


def already_exists_error(to: str) -> StepError:
    """Return the error for a destination that exists and must not be replaced."""
    return StepError(
        f"{to}: the destination already exists. Give each file its own destination, or set "
        "`if_exists: replace`",
        error_class=ErrorClass.PERMANENT,
        error_code="exists",
    )
