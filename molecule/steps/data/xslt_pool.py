"""Keep a few `_xslt_process.py` processes, and send each transformation to a free one."""

import atexit
import contextlib
import json
import os
import re
import sys
import threading
import time
from collections.abc import Mapping
from pathlib import Path
from typing import IO, Final, cast

from molecule.expression.expression import data_error
from molecule.formats.xml.plain_numbers import with_plain_numbers
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.support import child_processes, process_limits

_SLOTS: Final = threading.BoundedSemaphore(4)
_IDLE: Final[list[child_processes.Child]] = []
if sys.platform != "win32":
    os.register_at_fork(after_in_child=_IDLE.clear)


def transform(
    xslt: str, xml: str | None, parameters: Mapping[str, tuple[str, str]], *, time_ms: int
) -> str:
    """Return the result, or only compile if `xml` is None. Raises `StepError`.

    A parameter is the name of an XSD type and a value's text.
    """
    request = {"xslt": xslt, "xml": xml, "parameters": parameters, "time_ms": time_ms}
    request["adapted"] = with_plain_numbers(xslt)
    with _SLOTS:
        process, deadline_s = _take(), time.monotonic() + time_ms / 1000
        requests, responses = cast("tuple[IO[bytes], ...]", (process.stdin, process.stdout))
        with contextlib.suppress(*child_processes.CLOSED_PIPE):
            requests.write(json.dumps(request).encode() + b"\n")
            requests.flush()
        line = responses.readline()
        if not (line.startswith(b"{") and line.endswith(b"}\n")):
            status = child_processes.stop(process)
            reason = (
                f"the stylesheet used more than {time_ms} ms of CPU time (time_max)"
                if process_limits.hit_time_limit(status, is_overdue=time.monotonic() >= deadline_s)
                else f"the XSLT process exited with status {status}, probably "
                "because it needed more than 2 GiB of memory; split the document"
            )
            raise StepError(f"xslt: {reason}", error_class=ErrorClass.LIMIT)
        _IDLE.append(process)
    response: dict[str, str] = json.loads(line)
    if "result" in response:
        return response["result"]
    reason = re.sub(r" (of|in) file:/+(?=[: ]|$)", "", response["error"])
    if "prohibited" in reason or "disallowed" in reason:
        reason += "; XSLT cannot read files or URLs, so inline their content or pass `parameters`"
    raise data_error(f"{response['field']}: {reason}", field=response["field"])


def _take() -> child_processes.Child:
    with contextlib.suppress(IndexError):
        while (process := _IDLE.pop()).poll() is not None:
            child_processes.stop(process)
        return process
    try:
        return child_processes.start([str(Path(__file__).with_name("_xslt_process.py"))])
    except OSError as error:
        message = f"xslt: cannot start the XSLT process: {error.strerror}"
        raise StepError(message, error_class=ErrorClass.TRANSIENT_DEFINITE) from None


@atexit.register
def _stop_idle() -> None:
    while _IDLE:
        child_processes.stop(_IDLE.pop())
