"""Validate and decode the repository files in a request body."""

from collections.abc import Mapping
from pathlib import PurePosixPath

from molecule.api.schemas.requests import FileInBase64
from molecule.config import Limits
from molecule.model.errors import InvalidInput, LimitExceeded


def decode(files: Mapping[str, str | FileInBase64], *, limits: Limits) -> dict[str, bytes]:
    """Return the content of each file. Raises for an unsafe path or too many files."""
    if len(files) > limits.files_per_package_max:
        raise LimitExceeded(
            limit="files_per_package_max",
            allowed=limits.files_per_package_max,
            asked=len(files),
        )
    return {_validate_path(path): _content(path, file) for path, file in files.items()}


def _validate_path(path: str) -> str:
    """Return `path` unchanged, or raise `InvalidInput` if it could escape the repository root."""
    parts = PurePosixPath(path).parts
    if not parts or path != "/".join(parts) or {".", ".."} & set(parts) or "\\" in path:
        message = f"files: {path!r} is not a relative path inside the repository"
        raise InvalidInput(message, field="files")
    if not path.isprintable():
        raise InvalidInput(f"files: {path!r} contains unprintable characters", field="files")
    return path


def _content(path: str, file: str | FileInBase64) -> bytes:
    try:
        return file.encode() if isinstance(file, str) else file.content
    except ValueError as error:
        raise InvalidInput(f"files.{path}: {error}", field=f"files.{path}") from None
