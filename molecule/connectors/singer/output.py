"""Read the output of a tap or target, and explain why a run failed."""

import asyncio
import re
from collections.abc import AsyncIterator, Sequence
from fnmatch import fnmatch
from typing import Any, Final

from molecule import sdk
from molecule.sdk import programs

_BYTES_MAX: Final = 32 * 1024 * 1024
"""The size of one message, or of a catalog."""
_LOG_LINES: Final = 10
_LOG_LINE_LENGTH_MAX: Final = 300
_EXCERPT_LENGTH_MAX: Final = 60
REJECTED_LOGIN: Final = (
    r"authentication failed|unauthorized|access denied for|invalid_(client|grant)"
)
"""Phrases with which programs log that their credential was rejected."""
_POLL_S: Final = 1.0
_KILLED: Final = 137
"""The status of a program that SIGKILL has ended."""
_REQUIRED: Final[dict[str, tuple[tuple[str, type], ...]]] = {
    "RECORD": (("stream", str), ("record", dict)),
    "SCHEMA": (("stream", str),),
    "STATE": (("value", object),),
    "ACTIVATE_VERSION": (),
}


class Output:
    """The output of one run. Each failure is a `StepError` with the program's last log lines."""

    def __init__(
        self, name: str, run: programs.ProgramRun, idle_s: float, error_class: sdk.ErrorClass
    ) -> None:
        self._name, self._run, self._idle_s, self._error_class = name, run, idle_s, error_class
        self._partial = bytearray()
        self._silent_s = 0.0
        self.has_ended = False

    async def lines(self) -> list[bytes]:
        """Return the next complete lines, or none after about a second."""
        content = await self._read()
        self._partial += content
        if self.has_ended:
            return [bytes(self._partial)]
        if b"\n" not in content:
            return []
        *lines, rest = bytes(self._partial).split(b"\n")
        self._partial = bytearray(rest)
        return lines

    def message(self, line: bytes) -> dict[str, Any]:
        """Parse one line as a Singer message, whose `type` is then in upper case."""
        try:
            message: dict[str, Any] = programs.loads(line)
            type_ = message["type"] = message["type"].upper()
            if type_ == "BATCH":
                problem = "printed a BATCH message; remove `batch_config` from its settings"
                raise self.error(problem, "singer_output")
            for name, expected in _REQUIRED[type_]:
                if not isinstance(message[name], expected):
                    break
            else:
                return message
        except ValueError, LookupError, TypeError, AttributeError:
            pass
        raise self._unexpected("message", line)

    async def catalog(self) -> list[dict[str, Any]]:
        """Return the streams of the catalog that is the program's whole output."""
        while not self.has_ended:
            self._partial += await self._read()
        content = bytes(self._partial)
        try:
            streams: list[dict[str, Any]] = programs.loads(content)["streams"]
            for stream in streams:
                stream["tap_stream_id"] = str(stream.get("tap_stream_id") or stream["stream"])
                stream["metadata"] = [
                    {"breadcrumb": list(entry["breadcrumb"]), "metadata": dict(entry["metadata"])}
                    for entry in stream.get("metadata") or ()
                ]
                stream["schema"] = dict(stream.get("schema") or {})
        except ValueError, LookupError, TypeError, AttributeError:
            raise self._unexpected("catalog", content) from None
        return streams

    async def discard(self) -> None:
        """Wait until the program has succeeded."""
        while not self.has_ended:
            await self._read()

    async def feed(self, messages: AsyncIterator[bytes]) -> None:
        """Pass messages to a target, and wait until it has succeeded."""

        async def write() -> bool:
            try:
                return await self._run.feed(messages)
            except sdk.StepError as error:
                raise self.error(f"was stopped: {error.message}", "singer_failed") from None

        try:
            async with asyncio.TaskGroup() as group:
                writing = group.create_task(write())
                await self.discard()
        except BaseExceptionGroup as failed:
            raise failed.exceptions[0] from None
        if not writing.result():
            raise self.error("exited before it had read all records", "singer_failed")

    def check_leftovers(self, scratch_files: Sequence[str]) -> None:
        """Raise an error if the ended program wrote other files to its temporary folder."""
        for name in self._run.leftover_files():
            if not any(fnmatch(name, pattern) for pattern in ("*.log", *scratch_files)):
                raise sdk.refused(
                    f"{self._name} wrote {self._run.redact(name.encode())} to its temporary "
                    "folder, which is deleted; set an absolute path in the connection's `config`. "
                    "If the records went elsewhere, they are written: add the file to "
                    "`scratch_files`",
                    "singer_output",
                )

    def error(self, problem: str, code: str) -> sdk.StepError:
        """Return an error. The newest log line comes first, because a status shows only a part."""
        lines = [line[:_LOG_LINE_LENGTH_MAX] for line in self._run.log_lines()[-_LOG_LINES:]]
        log = f"its log, newest first: {' | '.join(lines[::-1])}" if lines else "it logged nothing"
        return sdk.StepError(
            f"{self._name} {problem}; {log}",
            error_class=self._error_class,
            error_code=code,
            login_rejected=code == "singer_failed"
            and bool(re.search(REJECTED_LOGIN, log, re.IGNORECASE)),
        )

    def _unexpected(self, expected: str, content: bytes) -> sdk.StepError:
        excerpt = self._run.redact(content)[:_EXCERPT_LENGTH_MAX]
        return self.error(f"printed {excerpt!r}, which is not a Singer {expected}", "singer_output")

    async def _read(self) -> bytes:
        if len(self._partial) > _BYTES_MAX:
            raise self.error(f"printed a message of over {_BYTES_MAX >> 20} MiB", "singer_output")
        wait_s, written_bytes = min(_POLL_S, self._idle_s), self._run.written_bytes
        try:
            async with asyncio.timeout(wait_s):
                content = await self._run.read()
        except TimeoutError:
            # Only this wait counts, so a program that backpressure has blocked is never idle.
            is_reading = self._run.written_bytes > written_bytes
            self._silent_s = 0 if is_reading else self._silent_s + wait_s
            if self._silent_s < self._idle_s:
                return b""
            problem = f"printed nothing for {self._idle_s:g} s (idle_timeout) and was stopped"
            raise self.error(problem, "singer_timeout") from None
        self._silent_s = 0
        if not content:
            self._check_status(await self._run.wait())
            self.has_ended = True
        return content

    def _check_status(self, status: int) -> None:
        if not status:
            return
        problem = "was killed" if status == _KILLED else f"exited with status {status}"
        if status == _KILLED or "MemoryError" in "".join(self._run.log_lines()[-1:]):
            problem += ", probably at the memory limit (worker_memory_bytes_max)"
        raise self.error(problem, "singer_failed")
