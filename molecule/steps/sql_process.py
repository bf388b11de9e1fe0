"""Run `sql_database.py` in a new process for each statement, and kill it on timeout."""

import os
import subprocess
import sys
from collections.abc import Mapping
from typing import Any, Final

import orjson

from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.payload import encode_value

_MODULE: Final = "molecule.steps.sql_database"
_TOLD_LENGTH: Final = 300


def ask(request: Mapping[str, Any], *, time_ms: int) -> list[dict[str, Any]]:
    """Run the statement and return its rows, blocking for at most `time_ms`.

    Raises `StepError` if the statement fails or exceeds a limit.
    """
    answer = orjson.loads(answered(encode_value(request), time_ms=time_ms))
    if "rows" in answer:
        rows: list[dict[str, Any]] = answer["rows"]
        return rows
    if answer["limit"]:
        raise _limit(answer["error"])
    raise data_error(f"statement: {answer['error']}", field="statement")


def answered(request: bytes, *, time_ms: int) -> bytes:
    """Send `request` to a new database process and return its output."""
    # Do not pass on the worker's environment variables, which may hold credentials.
    environment = {"PYTHONPATH": os.pathsep.join(path for path in sys.path if path)}
    seconds = time_ms // 1000 + 1
    try:
        ended = subprocess.run(  # noqa: S603 - our own module by our own interpreter
            [sys.executable, "-P", "-m", _MODULE, str(seconds)],
            input=request,
            capture_output=True,
            timeout=time_ms / 1000,
            env=environment,
            cwd="/",
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise _limit(f"the statement timed out after {time_ms} ms (time_max)") from None
    except OSError as error:
        message = f"sql.transform: cannot start the database process: {error.strerror}"
        raise StepError(message, error_class=ErrorClass.TRANSIENT_DEFINITE) from None
    if ended.returncode or not ended.stdout:
        last = ended.stderr.decode(errors="replace").strip().rpartition("\n")[2]
        told = last[:_TOLD_LENGTH] or "the statement probably exceeded its memory or CPU limit"
        raise _limit(f"the database process exited with status {ended.returncode}: {told}")
    return ended.stdout


def _limit(what: str) -> StepError:
    return StepError(f"sql.transform: {what}", error_class=ErrorClass.LIMIT)
