"""Run `sql_database.py` in a new process for each statement, and kill it on timeout."""

import os
import subprocess
import sys
from collections.abc import Mapping
from typing import Any, Final

from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.encoding import lossless_json
from molecule.model.encoding.payload import encode_value
from molecule.model.errors import StepError

_MODULE: Final = "molecule.steps.transform.sql_database"
_STDERR_LENGTH_MAX: Final = 300


def query(request: Mapping[str, Any], *, time_ms: int) -> list[dict[str, Any]]:
    """Run the statement and return its rows, blocking for at most `time_ms`.

    Raises `StepError` if the statement fails or exceeds a limit.
    """
    response = lossless_json.loads_stored(run_subprocess(encode_value(request), time_ms=time_ms))
    if "rows" in response:
        rows: list[dict[str, Any]] = response["rows"]
        return rows
    if response["limit"]:
        raise _limit_error(response["error"])
    raise data_error(f"statement: {response['error']}", field="statement")


def run_subprocess(request: bytes, *, time_ms: int) -> bytes:
    """Send `request` to a new database process and return its output."""
    # Do not pass on the worker's environment variables, which may hold credentials.
    environment = {"PYTHONPATH": os.pathsep.join(path for path in sys.path if path)}
    seconds = time_ms // 1000 + 1
    try:
        completed = subprocess.run(  # noqa: S603 - our own module by our own interpreter
            [sys.executable, "-P", "-m", _MODULE, str(seconds)],
            input=request,
            capture_output=True,
            timeout=time_ms / 1000,
            env=environment,
            cwd="/",
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise _limit_error(f"the statement timed out after {time_ms} ms (time_max)") from None
    except OSError as error:
        message = f"sql.transform: cannot start the database process: {error.strerror}"
        raise StepError(message, error_class=ErrorClass.TRANSIENT_DEFINITE) from None
    if completed.returncode or not completed.stdout:
        last = completed.stderr.decode(errors="replace").strip().rpartition("\n")[2]
        reason = (
            last[:_STDERR_LENGTH_MAX] or "the statement probably exceeded its memory or CPU limit"
        )
        raise _limit_error(
            f"the database process exited with status {completed.returncode}: {reason}"
        )
    return completed.stdout


def _limit_error(reason: str) -> StepError:
    return StepError(f"sql.transform: {reason}", error_class=ErrorClass.LIMIT)
