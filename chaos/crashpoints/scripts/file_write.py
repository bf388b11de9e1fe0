"""Crash-point script for the `file.write` operation.

A file that was reported as written must exist at its path with all of its bytes. A partially
written file must never be visible.
"""

import asyncio
from pathlib import Path

from chaos.crashpoints.script_protocol import begin, done, require
from molecule.component.config import Config
from molecule.component.contract import CallContext, Request
from molecule.connectors.file.connector import File
from molecule.connectors.file.write import FileWrite
from molecule.expression.template import Template
from molecule.model.naming.ids import EffectKey

STEPS = 12
_WITHIN_S = 60.0


class OutboxScript:
    """Writes files through the file connector."""

    def run(self, folder: Path) -> None:
        """Write one file per step, creating some directories and overwriting some files."""
        for step in range(1, STEPS + 1):
            begin(step)
            asyncio.run(_write(folder, step))
            done(step)

    def check(self, folder: Path, started: int, done: int) -> None:
        """Verify each file, then repeat the interrupted write as a retried step would."""
        for step in range(1, STEPS + 1):
            path = folder / _name(step)
            exists = path.exists()
            require(exists or step > done, f"{_name(step)} is missing")
            written = {_name(one) for one in range(1, started + 1)}
            require(
                not exists or _name(step) in written, f"{_name(step)} exists but was never written"
            )
            require(not exists or path.read_bytes() == _body(step), f"{_name(step)} is incomplete")
        asyncio.run(_write(folder, started or 1))
        path = folder / _name(started or 1)
        require(path.read_bytes() == _body(started or 1), "repeating the interrupted write failed")


def _name(step: int) -> str:
    """Return a step's path. Every third file opens a directory; the last steps overwrite."""
    number = step if step < STEPS - 1 else 1
    return f"late/{number // 3}/{number}.bin"


def _body(step: int) -> bytes:
    number = step if step < STEPS - 1 else 1
    return bytes([number]) * (number * 701)


async def _write(folder: Path, step: int) -> None:
    settings = {"root": str(folder), "file_bytes_max": 1 << 20, "record_bytes_max": 1 << 20}
    client = File(Config(settings), str)
    path = Template(_name(step), "path", fixed=True)
    fields = {"path": path, "content": None, "format": "bytes", "charset": "utf-8", "layout": None}
    operation = FileWrite(Config({**fields, "on_same_path": "fail", "if_exists": "replace"}))
    now = asyncio.get_running_loop().time()
    call = CallContext(EffectKey(f"e{step}/it/0"), _WITHIN_S, now + _WITHIN_S, lambda: None)
    request = Request("write", {"path": _name(step), "content": _body(step)})
    await operation.perform(client, request, call)
