"""Save the traceback of a bug to a private file, and name that file in the error message.

Invariant: a file holds no local variables, command-line arguments or environment variables.
"""

import contextlib
import os
import platform
import stat
import sys
import tempfile
import traceback
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from molecule import __version__
from molecule.cli.client import output
from molecule.cli.client.failures import Failure
from molecule.cli.client.redaction import redact_secrets
from molecule.model import error_text

FILES_MAX: Final = 20
_LENGTH_MAX: Final = 200_000
_PREFIX: Final = "traceback-"


def from_exception(what: str, error: BaseException) -> Failure:
    """Save the traceback of `error`, and return the failure that names the file."""
    causes = (traceback.format_exception_only(leaf) for leaf in error_text.leaf_errors(error))
    why = "\n".join(dict.fromkeys("".join(lines).strip() for lines in causes))
    return from_traceback(what, why=why, trace="".join(traceback.format_exception(error)))


def from_traceback(what: str, *, why: str, trace: str) -> Failure:
    """Save a formatted traceback, or print it if no folder is writable."""
    trace = redact_secrets(trace)
    if len(trace) > _LENGTH_MAX:
        trace = f"{trace[: _LENGTH_MAX // 2]}\n[truncated]\n{trace[-_LENGTH_MAX // 2 :]}"
    versions = f"Molecule {__version__}, Python {platform.python_version()}"
    path = _save(f"{versions}, {platform.system()} {platform.machine()}\n\n{trace}")
    if path is None or os.environ.get("MOLECULE_DEBUG"):
        output.print_status(trace)
    where = f"in {path}" if path else "above, which could not be saved to a file"
    hint = f"report this bug with the traceback {where}"
    return Failure(what, why=redact_secrets(why), hint=hint)


def _save(text: str) -> Path | None:
    for folder in (_state_folder, _temporary_folder):
        # `RuntimeError` means that the user has no home folder.
        with contextlib.suppress(OSError, RuntimeError):
            return _write(folder(), text)
    return None


def _state_folder() -> Path:
    configured = Path(os.environ.get("XDG_STATE_HOME", ""))
    parent = configured if configured.is_absolute() else Path.home() / ".local" / "state"
    return parent / "molecule" / "errors"


def _temporary_folder() -> Path:
    return Path(tempfile.gettempdir()) / f"molecule-errors-{_user_id()}"


def _user_id() -> int:
    # Windows reports the owner 0 for every file, and gives each user a temporary folder.
    return 0 if sys.platform == "win32" else os.geteuid()


def _write(folder: Path, text: str) -> Path:
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    status = folder.lstat()
    if not stat.S_ISDIR(status.st_mode) or status.st_uid != _user_id():
        raise PermissionError(f"{folder} is a link or belongs to another user")
    for old in sorted(folder.glob(f"{_PREFIX}*.txt"), reverse=True)[FILES_MAX - 1 :]:
        old.unlink(missing_ok=True)
    prefix = f"{_PREFIX}{datetime.now(UTC):%Y%m%dT%H%M%S.%fZ}-"
    descriptor, name = tempfile.mkstemp(prefix=prefix, suffix=".txt", dir=folder)
    try:
        with os.fdopen(descriptor, "w", encoding="utf-8", errors="backslashreplace") as file:
            file.write(text)
    except OSError:
        Path(name).unlink()
        raise
    return Path(name)
