"""Read an offline request as JSON from stdin, run it, and write the result as JSON to stdout.

A `MoleculeError` or `OSError` is returned as `{"error": ...}`, which the CLI shows to the user.
"""

import asyncio
import sys
import time
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any, Final

import orjson

from molecule.config import Limits, NodeConfig
from molecule.model.errors import MoleculeError
from molecule.model.settings.backup_settings import BackupSettings
from molecule.offline import replica_reader, restore, survivor_recovery
from molecule.offline.restore import ReplayTarget
from molecule.telemetry import logs
from molecule.vault import master_keys

Request = Mapping[str, Any]


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


async def _inspect(request: Request) -> dict[str, Any]:
    copy = await replica_reader.read(Path(request["data"]))
    return copy.summary(now_ms=_now_ms())


async def _verify(request: Request) -> dict[str, Any]:
    keys = master_keys.read(request["key"])
    backup = request.get("backup")
    settings = BackupSettings.model_validate(backup) if backup is not None else None
    file = Path(request["file"])
    return await restore.verify(file, keys, Limits(), now_ms=_now_ms(), settings=settings)


async def _restore(request: Request) -> dict[str, Any]:
    config = NodeConfig.model_validate_json(request["config"])
    keys = master_keys.read(request["key"])
    until_ms = request["until_ms"]
    goal = ReplayTarget(until_ms) if until_ms is not None or request["latest"] else None
    return await restore.restore(
        Path(request["file"]),
        keys,
        config,
        sandbox=request["sandbox"],
        now_ms=_now_ms(),
        target=goal,
    )


async def _recover(request: Request) -> dict[str, Any]:
    config = NodeConfig.model_validate_json(request["config"])
    return await survivor_recovery.recover(config, request["lost"], now_ms=_now_ms())


_OPERATIONS: Final[Mapping[str, Callable[[Request], Awaitable[dict[str, Any]]]]] = {
    "inspect": _inspect,
    "verify": _verify,
    "restore": _restore,
    "recover": _recover,
}


async def _dispatch(request: Request) -> dict[str, Any]:
    try:
        return await _OPERATIONS[request["do"]](request)
    except MoleculeError as error:
        return {"error": error.message, "code": error.code}
    except OSError as error:
        # Errors from writing to an open file, such as a full disk, carry no file name.
        where = f"{error.filename}: " if error.filename else ""
        return {"error": f"{where}{error.strerror or error}", "code": "file"}


def main() -> int:
    """Run one request of the form `{do: inspect | verify | restore | recover, ...}`."""
    logs.configure(node="", role="offline", level="warning")  # Keep logs off stdout.
    result = asyncio.run(_dispatch(orjson.loads(sys.stdin.buffer.read())))
    sys.stdout.buffer.write(orjson.dumps(result))
    return 0


if __name__ == "__main__":
    sys.exit(main())
