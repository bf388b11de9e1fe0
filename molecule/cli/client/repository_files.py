"""Read the files of a process repository, for commands that work without a cluster."""

import base64
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from molecule.cli.client.failures import ExitCode, Failure
from molecule.model.errors import Finding

_FOLDERS: Final = (
    *("processes", "connections", "environments", "tables", "schemas", "functions"),
    *("connectors", "tests"),
)


def read(folder: Path, *, needs_processes: bool = True) -> dict[str, bytes]:
    """Return the content of every repository file, keyed by its path relative to `folder`."""
    if needs_processes and not (folder / "processes").is_dir():
        raise Failure(
            f"{folder} has no processes/ folder",
            hint=(
                "pass the path of a process repository, or create one with: molecule process "
                "new NAME"
            ),
            code=ExitCode.WRONG_USAGE,
        )
    return {
        path.relative_to(folder).as_posix(): _content(folder, path)
        for name in _FOLDERS
        for path in files_under(folder, name)
    }


def files_under(folder: Path, name: str) -> Iterator[Path]:
    """Yield the non-hidden files under the subfolder `name`, recursively and in sorted order."""
    for path in sorted((folder / name).rglob("*")):
        inside = path.relative_to(folder)
        if not path.is_file() or any(part.startswith(".") for part in inside.parts):
            continue
        printable_name = (
            inside.as_posix().encode(errors="surrogateescape").decode(errors="backslashreplace")
        )
        if printable_name != inside.as_posix():
            what = f"the file name {printable_name} is not valid UTF-8"
            raise Failure(what, hint="rename the file")
        yield path


def encode(folder: Path, paths: Iterable[Path]) -> dict[str, str | dict[str, str]]:
    """Return files in the form of an API request, keyed by their path relative to `folder`."""
    return {path.relative_to(folder).as_posix(): _encoded(_content(folder, path)) for path in paths}


def _encoded(content: bytes) -> str | dict[str, str]:
    try:
        return content.decode()
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(content).decode()}


def format_finding(finding: Finding, folder: Path) -> str:
    """Format a finding with a path that an editor can open from the current directory."""
    prefix = "" if folder == Path() else f"{folder.as_posix()}/"
    return f"{prefix}{finding}"


def _content(folder: Path, path: Path) -> bytes:
    inside = path.relative_to(folder)
    try:
        content = path.read_bytes()
    except OSError as error:
        raise Failure(f"cannot read {path}", why=error.strerror or str(error)) from None
    # Git for Windows checks out CRLF. YAML gives it no meaning, but it would make a new version.
    # A file under tests/ may be a test's input, which must stay as it is.
    is_converted = (
        sys.platform == "win32" and path.suffix == ".yaml" and "tests" not in inside.parts[:1]
    )
    return content.replace(b"\r\n", b"\n") if is_converted else content
