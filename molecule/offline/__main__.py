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
from molecule.model.backups import BackupSettings
from molecule.model.errors import MoleculeError
from molecule.offline import copies, recovering, restoring
from molecule.offline.restoring import Goal
from molecule.telemetry import logs
from molecule.vault import master_keys

Asked = Mapping[str, Any]


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


async def _inspect(asked: Asked) -> dict[str, Any]:
    copy = await copies.read(Path(asked["data"]))
    return copy.told(now_ms=_now_ms())


async def _verify(asked: Asked) -> dict[str, Any]:
    keys = master_keys.read(asked["key"])
    given = asked.get("backup")
    settings = BackupSettings.model_validate(given) if given is not None else None
    file = Path(asked["file"])
    return await restoring.verify(file, keys, Limits(), now_ms=_now_ms(), settings=settings)


async def _restore(asked: Asked) -> dict[str, Any]:
    config = NodeConfig.model_validate_json(asked["config"])
    keys = master_keys.read(asked["key"])
    until_ms = asked["until_ms"]
    goal = Goal(until_ms) if until_ms is not None or asked["latest"] else None
    return await restoring.restore(
        Path(asked["file"]), keys, config, sandbox=asked["sandbox"], now_ms=_now_ms(), goal=goal
    )


async def _recover(asked: Asked) -> dict[str, Any]:
    config = NodeConfig.model_validate_json(asked["config"])
    return await recovering.recover(config, asked["lost"], now_ms=_now_ms())


_WORK: Final[Mapping[str, Callable[[Asked], Awaitable[dict[str, Any]]]]] = {
    "inspect": _inspect,
    "verify": _verify,
    "restore": _restore,
    "recover": _recover,
}


async def _done(asked: Asked) -> dict[str, Any]:
    try:
        return await _WORK[asked["do"]](asked)
    except MoleculeError as error:
        return {"error": error.message, "code": error.code}
    except OSError as error:
        # Errors from writing to an open file, such as a full disk, carry no file name.
        where = f"{error.filename}: " if error.filename else ""
        return {"error": f"{where}{error.strerror or error}", "code": "file"}


def main() -> int:
    """Run one request of the form `{do: inspect | verify | restore | recover, ...}`."""
    logs.configure(node="", role="offline", level="warning")  # Keep logs off stdout.
    told = asyncio.run(_done(orjson.loads(sys.stdin.buffer.read())))
    sys.stdout.buffer.write(orjson.dumps(told))
    return 0


if __name__ == "__main__":
    sys.exit(main())
