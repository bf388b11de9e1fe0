"""Run `sql_database.py` in a new process for each statement, and kill it on timeout."""

import contextlib
import math
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import chain
from typing import IO, Any, Final, cast

from molecule.expression.expression import data_error
from molecule.model.codec import lossless_json
from molecule.model.codec.payload import encode_value
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.steps.transform.sql_database import read_frames, write_frame
from molecule.support import child_processes

_MODULE: Final = "molecule.steps.transform.sql_database"
_STDERR_LENGTH_MAX: Final = 300
_POLL_S: Final = 0.1


def stream(
    request: Mapping[str, Any],
    cells: Iterable[list[list[Any]]],
    *,
    time_ms: int | None,
    is_cancelled: Callable[[], bool],
) -> Iterator[dict[str, Any]]:
    """Add `cells` to the request's first table, run the statement and yield its result in parts."""
    deadline_s = math.inf if time_ms is None else time.monotonic() + time_ms / 1000
    ended = threading.Event()

    def watch() -> None:
        while not ended.wait(_POLL_S):
            if is_cancelled() or time.monotonic() > deadline_s:
                process.kill()

    with contextlib.ExitStack() as stack:
        try:
            process = stack.enter_context(child_processes.running(["-m", _MODULE]))
        except OSError as error:
            message = f"sql.transform: cannot start the database process: {error.strerror}"
            raise StepError(message, error_class=ErrorClass.TRANSIENT_DEFINITE) from None
        requests, responses, errors = cast(
            "tuple[IO[bytes], ...]", (process.stdin, process.stdout, process.stderr)
        )
        threading.Thread(target=watch, name="sql.transform", daemon=True).start()
        try:
            # If the process has ended early, its output has the reason.
            with contextlib.suppress(*child_processes.CLOSED_PIPE):
                for part in chain([request], cells):
                    write_frame(requests, encode_value(part, in_order=True))
                write_frame(requests, b"")
            yield from map(checked_part, read_frames(responses))
        except EOFError:
            if time_ms is not None and time.monotonic() > deadline_s:
                raise _timed_out(time_ms) from None
            last_output = errors.read()
            raise _exited(process.wait(), last_output) from None
        finally:
            ended.set()


def checked_part(output: bytes) -> dict[str, Any]:
    """Decode one part of a response. Raises `StepError` if it reports a failure."""
    response: dict[str, Any] = lossless_json.loads_stored(output)
    if "rows" in response:
        return response
    if response["limit"]:
        raise _limit_error(response["error"])
    raise data_error(f"statement: {response['error']}", field="statement")


def _timed_out(time_ms: int) -> StepError:
    return _limit_error(f"the statement timed out after {time_ms} ms (time_max)")


def _exited(status: int, errors: bytes) -> StepError:
    last = errors.decode(errors="replace").strip().rpartition("\n")[2]
    reason = last[:_STDERR_LENGTH_MAX] or "the statement probably exceeded its memory or CPU limit"
    return _limit_error(f"the database process exited with status {status}: {reason}")


def _limit_error(reason: str) -> StepError:
    return StepError(f"sql.transform: {reason}", error_class=ErrorClass.LIMIT)
