"""Run user-written JavaScript in sandbox processes, which exit when the worker does.

The engine has no functions for files, the network or the environment.

Invariant: a script can fail its document, but never the worker.
Invariant: no two `JavaScript` objects share a context, even if they have the same code.
"""

import atexit
import itertools
import json
import socket
import sys
import threading
import time
from collections.abc import Iterable, Sequence
from functools import cache
from importlib.util import find_spec
from queue import SimpleQueue
from typing import IO, Final, cast

from molecule.config import Limits
from molecule.expression.script_function import SandboxLost, ScriptError
from molecule.model.errors import InvalidConfig
from molecule.model.settings.optional_extras import install_hint
from molecule.steps.transform.script_sandbox import check_length, is_on_loop
from molecule.support import child_processes, process_limits

_HOST: Final = "molecule.steps.transform._javascript_host"
_ATTEMPTS: Final = 2
_READ_BYTES: Final = 65_536
_STACK_BYTES_PER_CALL: Final = 4_096
_STACK_BYTES_MAX: Final = 4 * 1024 * 1024
_TIMEOUT: Final = "InternalError: interrupted"
_OUT_OF_MEMORY: Final = "the script ran out of memory (script_memory_bytes_max)"
_LIMIT_MESSAGES: Final = {
    _TIMEOUT: "the script exceeded its time limit (script_ms_max)",
    "InternalError: out of memory": _OUT_OF_MEMORY,
    "InternalError: out of memory in regexp execution": _OUT_OF_MEMORY,
    "null": _OUT_OF_MEMORY,  # The engine throws null if it cannot even allocate an error.
    "RangeError: Maximum call stack size exceeded": (
        "the script's calls are nested too deeply (script_depth_max)"
    ),
}
_KILLED: Final = b"!" + json.dumps([_TIMEOUT, 0]).encode()
_RESPONSES_BYTES_MAX: Final = 128 * 1024
_CALLS_AT_ONCE: Final = 128
_KEYS: Final = itertools.count()


class JavaScript:
    """The code of a `script` step, or a file that defines the function called `function`."""

    def __init__(self, code: str, limits: Limits, function: str = "") -> None:
        self._code, self._limits, self._pool = code, limits, _shared_pool(limits)
        # The outer function runs for every call, so that top-level variables keep no state.
        text = (
            f'(function () {{ {code}\n; if (typeof {function} === "function") return {function}; '
            f'throw "the file must define `function {function}(...)`" }})'
            if function
            else f"(() => function (document, properties) {{ {code}\n}})"
        )
        self._key = next(_KEYS)
        self._load = f"load {self._key} {json.dumps(text)}\n".encode()
        self._responses: dict[str, bytes] = {}
        """Recent responses by request. A map repeats a call for each field of its result."""
        self._responses_bytes = 0

    def check(self) -> None:
        """Raise `ScriptError` for invalid code, and `InvalidConfig` if the engine is missing.

        On an event loop only the engine is checked, because deployment has checked the code.
        """
        if find_spec("quickjs") is None:
            raise InvalidConfig(f"JavaScript needs quickjs-ng: {install_hint('javascript')}")
        if not is_on_loop():
            check_length(self._code, self._limits)
            self._result(self._pool.exchange(self._load, self._load))

    def run(self, arguments_json: str, *, now_ms: int, seed: int) -> str:
        """Return the result as JSON. Raises `ScriptError` or `SandboxLost`."""
        request = _request(arguments_json, now_ms, seed)
        return self._result(self._responses.get(request) or self._call([request])[0])

    def run_many(
        self, arguments_jsons: Sequence[str], *, now_ms: int, seed: int
    ) -> list[str | None]:
        """Return the results of many calls, with None for each that fails."""
        requests = [_request(text, now_ms, seed) for text in arguments_jsons]
        responses: list[bytes] = []
        while (done := len(responses)) < len(requests):
            responses += self._call(requests[done : done + _CALLS_AT_ONCE])
            if responses[-1] is _KILLED:
                raise ScriptError(_LIMIT_MESSAGES[_TIMEOUT], is_limit=True)
        return [each[1:].decode() if each.startswith(b"=") else None for each in responses]

    def run_ahead(self, arguments_jsons: Iterable[str], *, now_ms: int, seed: int) -> None:
        """Make calls that `run` will ask for in one exchange, which costs more than most calls."""
        requests = dict.fromkeys(_request(text, now_ms, seed) for text in arguments_jsons)
        new = [request for request in requests if request not in self._responses]
        if new and sum(map(len, new)) < _READ_BYTES:
            self._call(new)

    def _call(self, requests: list[str]) -> list[bytes]:
        """Remember and return the responses to the first requests, at least one."""
        line = b"call %d %b\n" % (self._key, "\t".join(requests).encode())
        reply = self._pool.exchange(line, self._load)
        responses, size = reply.split(b"\t"), len(line) + len(reply)
        if self._responses_bytes + size > _RESPONSES_BYTES_MAX:
            self._responses, self._responses_bytes = {}, 0
        # If the sandbox was killed, any of the requests may be the cause.
        if size <= _RESPONSES_BYTES_MAX and (reply is not _KILLED or len(requests) == 1):
            self._responses.update(zip(requests, responses, strict=False))
            self._responses_bytes += size
        return [reply] if reply is _KILLED else responses

    def _result(self, response: bytes) -> str:
        if response.startswith(b"="):
            return response[1:].decode()
        message, line = json.loads(response[1:])
        raise ScriptError(
            _LIMIT_MESSAGES.get(message, message),
            min(line, self._code.rstrip().count("\n") + 1),
            is_limit=message in _LIMIT_MESSAGES,
        )


def _request(arguments_json: str, now_ms: int, seed: int) -> str:
    # The separators keep the seed from looking like a long number, which is slower to parse.
    return f'[{now_ms},"{seed:_}",{arguments_json}]'


def _host_arguments(limits: Limits) -> list[str]:
    stack_bytes = min(limits.script_depth_max * _STACK_BYTES_PER_CALL, _STACK_BYTES_MAX)
    bounds = (limits.script_ms_max, limits.script_memory_bytes_max, stack_bytes)
    return ["-m", _HOST, *map(str, bounds)]


class _Sandbox:
    """One process, which serves one request at a time."""

    def __init__(self, limits: Limits) -> None:
        self._socket, other_end = socket.socketpair()
        self._socket.settimeout(limits.script_answer_ms_max / 1_000)
        try:
            self.process = child_processes.start(
                _host_arguments(limits),
                stdin=other_end.fileno(),
                stdout=other_end.fileno(),
            )
        except OSError:
            self._socket.close()
            raise
        finally:
            other_end.close()

    def exchange(self, request: bytes) -> bytes:
        self._socket.sendall(request)
        parts = []
        while part := self._socket.recv(_READ_BYTES):
            parts.append(part)
            if part.endswith(b"\n"):
                return b"".join(parts)[:-1]
        raise ConnectionResetError

    def stop(self) -> int:
        """End the process and return its exit status."""
        self._socket.close()
        return child_processes.stop(self.process)


class _PipeSandbox(_Sandbox):
    """A sandbox for Windows, where a socket cannot be a standard stream.

    A pipe has no timeout, but there the process limits its own elapsed time.
    """

    def __init__(self, limits: Limits) -> None:
        self.process = child_processes.start(_host_arguments(limits))

    def exchange(self, request: bytes) -> bytes:
        requests, responses = cast(
            "tuple[IO[bytes], ...]", (self.process.stdin, self.process.stdout)
        )
        requests.write(request)
        requests.flush()
        if not (line := responses.readline()).endswith(b"\n"):
            raise ConnectionResetError
        return line[:-1]

    def stop(self) -> int:
        return child_processes.stop(self.process)


class _Pool:
    """Starts sandboxes on demand. The main thread runs the event loop, so it never queues."""

    def __init__(self, limits: Limits) -> None:
        self._limits = limits
        self._idle: list[_Sandbox] = []
        self._slots: SimpleQueue[None] = SimpleQueue()
        for _ in range(limits.script_sandboxes_max):
            self._slots.put(None)
        atexit.register(self._stop_idle)

    def exchange(self, request: bytes, load: bytes) -> bytes:
        """Return the response to a request, and send `load` first if the sandbox needs it."""
        if threading.current_thread() is threading.main_thread():
            return self._exchange(request, load)
        self._slots.get()
        try:
            return self._exchange(request, load)
        finally:
            self._slots.put(None)

    def _exchange(self, request: bytes, load: bytes) -> bytes:
        for attempt in range(_ATTEMPTS):
            sandbox = (None if attempt else self._take_idle()) or self._start()
            deadline_s = time.monotonic() + self._limits.script_ms_max / 1_000
            try:
                response = sandbox.exchange(request)
                if response == b"?" and (response := sandbox.exchange(load)) == b"=":
                    response = sandbox.exchange(request)
            except TimeoutError:
                sandbox.stop()
                raise SandboxLost("the sandbox did not respond (script_answer_ms_max)") from None
            except OSError:
                status = sandbox.stop()
                if process_limits.hit_time_limit(status, is_overdue=time.monotonic() >= deadline_s):
                    return _KILLED
            else:
                self._idle.append(sandbox)
                return response
        raise SandboxLost(f"the sandbox process exited twice without a result (status {status})")

    def _start(self) -> _Sandbox:
        try:
            return (_PipeSandbox if sys.platform == "win32" else _Sandbox)(self._limits)
        except OSError as error:
            raise SandboxLost(f"cannot start a sandbox: {error.strerror}") from None

    def _take_idle(self) -> _Sandbox | None:
        try:
            return self._idle.pop()
        except IndexError:
            return None

    def _stop_idle(self) -> None:
        while sandbox := self._take_idle():
            sandbox.stop()


@cache
def _shared_pool(limits: Limits) -> _Pool:
    return _Pool(limits)
