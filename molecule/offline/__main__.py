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
from molecule.model.errors import InvalidConfig, MoleculeError
from molecule.model.runtime.storage_cipher import PLAINTEXT
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup.writer_and_key_selection import encryption_keys
from molecule.offline import (
    replica_reader,
    restore,
    restore_plan,
    standby_rejoin,
    survivor_recovery,
    wrap_key,
)
from molecule.offline.restore import ReplayTarget
from molecule.offline.standby_import.command import import_executions
from molecule.telemetry import logs
from molecule.vault import master_keys
from molecule.vault.storage_key import StorageKey
from molecule.vault.vault import Vault

Request = Mapping[str, Any]


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


def _optional_config(request: Request) -> NodeConfig | None:
    return NodeConfig.model_validate_json(request["config"]) if request.get("config") else None


async def _inspect(request: Request) -> dict[str, Any]:
    folder, config = Path(request["data"]), _optional_config(request)
    cipher = StorageKey.open(folder, Vault.of_node(config).master_keys) if config else PLAINTEXT
    copy = await replica_reader.read(folder, cipher)
    return copy.summary(now_ms=_now_ms())


async def _verify(request: Request) -> dict[str, Any]:
    config = _optional_config(request)
    keys = master_keys.read(request["key"], config.vault if config else None)
    backup = request.get("backup")
    settings = BackupSettings.model_validate(backup) if backup is not None else None
    file = Path(request["file"])
    return await restore.verify(file, keys, Limits(), now_ms=_now_ms(), settings=settings)


async def _restore(request: Request) -> dict[str, Any]:
    config = NodeConfig.model_validate_json(request["config"])
    keys = master_keys.read(request["key"], config.vault)
    until_ms = request["until_ms"]
    goal = ReplayTarget(until_ms) if until_ms is not None or request["latest"] else None
    return await restore.restore(
        Path(request["file"]),
        keys,
        config,
        sandbox=request["sandbox"],
        now_ms=_now_ms(),
        target=goal,
        allow_missing_ledger=request.get("allow_missing_ledger", False),
    )


def _backup_settings(config: NodeConfig) -> BackupSettings:
    if config.backup is None:
        raise InvalidConfig("the node has no `backup` settings")
    return config.backup


async def _list_backups(request: Request) -> dict[str, Any]:
    config = NodeConfig.model_validate_json(request["config"])
    return {"backups": await restore_plan.list_backups(_backup_settings(config))}


async def _plan_restore(request: Request) -> dict[str, Any]:
    config = NodeConfig.model_validate_json(request["config"])
    settings, keys = _backup_settings(config), await encryption_keys(config)
    return await restore_plan.plan(
        settings, keys, name=request["name"], until_ms=request["until_ms"]
    )


async def _recover(request: Request) -> dict[str, Any]:
    config = NodeConfig.model_validate_json(request["config"])
    return await survivor_recovery.recover(
        config,
        request["lost"],
        now_ms=_now_ms(),
        allow_missing_ledger=request.get("allow_missing_ledger", False),
    )


async def _rejoin(request: Request) -> dict[str, Any]:
    return await standby_rejoin.rejoin(NodeConfig.model_validate_json(request["config"]))


async def _import(request: Request) -> dict[str, Any]:
    config = NodeConfig.model_validate_json(request["config"])
    return await import_executions(config, completed=request["completed"])


async def _wrap_key(request: Request) -> dict[str, Any]:
    config = NodeConfig.model_validate_json(request["config"])
    return wrap_key.write_wrapped_keys(config, Path(request["out"]), is_new=request["new"])


_OPERATIONS: Final[Mapping[str, Callable[[Request], Awaitable[dict[str, Any]]]]] = {
    "inspect": _inspect,
    "verify": _verify,
    "restore": _restore,
    "list-backups": _list_backups,
    "plan-restore": _plan_restore,
    "recover": _recover,
    "rejoin": _rejoin,
    "import": _import,
    "wrap-key": _wrap_key,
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
    """Run one request of the form `{do: OPERATION, ...}`."""
    logs.configure(node="", role="offline", level="warning")  # Keep logs off stdout.
    result = asyncio.run(_dispatch(orjson.loads(sys.stdin.buffer.read())))
    sys.stdout.buffer.write(orjson.dumps(result))
    return 0


if __name__ == "__main__":
    sys.exit(main())
