"""The sandbox process that runs JavaScript for `javascript_sandbox.py`.

A request is a line `COMMAND PROGRAM JSON`. `load` compiles a program into a context of its own, and
`call` runs it. A response is a line that starts with `=` (the result), `!` (an error and its
line) or `?` (the program is not loaded). A `call` may have several JSON texts, separated by tabs.
The response then has as many of their results as a short time allows.

The engine polls its time limit rarely, and never inside some built-in functions. A kernel timer
therefore ends this process shortly after the limit.

The engine is `quickjs-ng`, because a call takes about 3 µs, against about 330 µs for `quickjs-rs`
and `mini-racer`.
"""

import json
import re
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import quickjs

from molecule.support import process_limits

_PRELUDE: Final = Path(__file__).with_name("javascript_prelude.js").read_text(encoding="utf-8")
_LINES_ABOVE: Final = _PRELUDE.count("\n")
"""All code has one file name in stack traces, so programs start below the prelude's last line."""
_FRAME: Final = re.compile(r"<input>:(\d+)")
_DIGITS_AS_ZEROS: Final = bytes.maketrans(b"123456789", b"0" * 9)
_LONG_NUMBERS: Final = (b"0" * 16, b"0e00", b"0e+00")
_PROGRAMS_MAX: Final = 128
_IDLE_BYTES_MAX: Final = 2 * 1024 * 1024
_MEMORY_CHECK_S: Final = 0.01
_BATCH_S: Final = 0.005
_GRACE_S: Final = 0.25
_MESSAGE_LENGTH_MAX: Final = 1_000


class _Program:
    def __init__(self, text: str, time_s: float, memory_bytes: int, stack_bytes: int) -> None:
        self._context = quickjs.Context()
        self._run = self._context.eval(_PRELUDE)
        self._context.set_time_limit(time_s)
        self._context.set_memory_limit(memory_bytes)
        self._context.set_max_stack_size(stack_bytes)
        self._define = self._context.eval("\n" * _LINES_ABOVE + text)
        self._unchecked_s = 0.0
        self._define()

    def call(self, requests: bytes) -> Iterator[bytes]:
        started_s, zeros = time.monotonic(), requests.translate(_DIGITS_AS_ZEROS)
        has_long_number = any(digits in zeros for digits in _LONG_NUMBERS)
        for request in requests.decode().split("\t"):
            yield f"={self._run(self._define, request, has_long_number) or 'null'}".encode()
            if time.monotonic() - started_s > _BATCH_S:
                break
        self._unchecked_s += time.monotonic() - started_s

    def retains_memory(self) -> bool:
        """Return whether earlier calls left too much behind. Measuring is slow, so it is rare."""
        if self._unchecked_s < _MEMORY_CHECK_S:
            return False
        self._unchecked_s = 0.0
        return bool(self._context.memory()["malloc_size"] > _IDLE_BYTES_MAX)


def _describe(error: Exception) -> bytes:
    message, _, stack = str(error).partition("\n    at ")
    lines = [int(line) - _LINES_ABOVE for line in _FRAME.findall(stack)]
    message = message.removesuffix("\nundefined").strip()[:_MESSAGE_LENGTH_MAX]
    return json.dumps([message, next((line for line in lines if line > 0), 0)]).encode()


def _serve(time_ms: int, memory_bytes: int, stack_bytes: int) -> None:
    process_limits.restrict("CORE", 0)
    time_s, output = time_ms / 1_000, sys.stdout.buffer
    programs: dict[bytes, _Program] = {}
    for line in sys.stdin.buffer:
        command, key, body = line.split(b" ", 2)
        with process_limits.time_limit(time_s + _GRACE_S):
            # A program that fails is not put back. The others stay in the order of their last use.
            program = programs.pop(key, None)
            responses: list[bytes] = []
            try:
                if command == b"load":
                    program = _Program(json.loads(body), time_s, memory_bytes, stack_bytes)
                    responses.append(b"=")
                else:
                    responses.extend(program.call(body) if program else [b"?"])
                if program and not program.retains_memory():
                    programs[key] = program
            except (quickjs.JSException, UnicodeError) as error:
                responses.append(b"!" + _describe(error))
            del program
            if len(programs) > _PROGRAMS_MAX:
                del programs[next(iter(programs))]
        output.write(b"\t".join(responses) + b"\n")
        output.flush()


if __name__ == "__main__":
    _serve(*map(int, sys.argv[1:]))
