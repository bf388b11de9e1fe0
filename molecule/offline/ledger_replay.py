"""Carry revocations and erasures from the newest ledger into a restored or recovered cluster.

Invariant: without a usable ledger, only the operator can let a restore continue. Under the
regulated profile, no credential survives it then.
"""

import asyncio
import io
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from pydantic import TypeAdapter

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import Conflict, MoleculeError
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.access.identity.records import SESSIONS, TOKENS, USERS, User
from molecule.node.backup import destinations, ledger
from molecule.node.backup.destinations import Destination
from molecule.vault.master_keys import MasterKey
from molecule.wire.v1 import commands_pb2 as c


@dataclass(frozen=True, slots=True)
class LedgerResult:
    """The changes with which the new generation starts."""

    changes: list[c.AccessChange] = field(default_factory=list)
    written_at_ms: int = 0
    problem: str = ""
    """Why revocations and erasures may be missing, or an empty string."""
    revokes_all: bool = False

    def summary(self) -> dict[str, Any]:
        """Return the fields that the CLI shows."""
        return {
            "ledger_written_at_ms": self.written_at_ms,
            "ledger_changes": len(self.changes),
            "ledger_problem": self.problem,
            "all_credentials_revoked": self.revokes_all,
        }


class LedgerSearch:
    """Finds the newest ledger of one cluster."""

    def __init__(
        self, cluster: str, members: Iterable[tuple[str, str]], keys: Sequence[MasterKey]
    ) -> None:
        self._cluster, self._keys = cluster, keys
        self._directory_ids = {directory_id for _, directory_id in members}
        self._files: list[tuple[ledger.Origin, str, bytes]] = []
        self._problems: list[str] = []

    async def run(
        self, state: ClusterState, *locations: Destination | BackupSettings | None
    ) -> LedgerResult:
        """Return the changes that bring `state` up to date with the ledger in these locations."""
        for location in locations:
            if location is None:
                continue
            try:
                await self._collect(location)
            except (MoleculeError, OSError) as error:
                self._problems.append(f"the backup location cannot be read: {error}")
        result = self._compare(state)
        if not result.written_at_ms and not self._problems:
            self._problems.append(f"no {ledger.SUFFIX} file of this cluster was found")
        return replace(result, problem="; ".join(dict.fromkeys(self._problems)))

    async def _collect(self, location: Destination | BackupSettings) -> None:
        if isinstance(location, BackupSettings):
            location = destinations.open_destination(location)
        for name in await location.list_names(ledger.SUFFIX):
            if not name.startswith(f"{self._cluster}."):
                continue
            try:
                with destinations.temporary_directory() as scratch:
                    path = await location.fetch(name, Path(scratch))
                    content = await asyncio.to_thread(path.read_bytes)
                origin = ledger.read_origin(io.BytesIO(content))
            except (MoleculeError, OSError) as error:
                self._problems.append(f"{name} cannot be used: {error}")
                continue
            if self._directory_ids.intersection(origin.directory_ids):
                self._files.append((origin, name, content))

    def _compare(self, state: ClusterState) -> LedgerResult:
        generation, origins = state.generation.number, [origin for origin, _, _ in self._files]
        abandoned = ledger.abandoned(origins, generation, state.time_ms)
        self._files = [file for file in self._files if file[0].generation not in abandoned]
        forks = ledger.forks(origins, generation)
        if names := sorted(name for origin, name, _ in self._files if origin.generation in forks):
            self._problems.append(
                f"two clusters have continued from this backup, and the one with {names[0]} was "
                "restored while the other still ran; move the files of the abandoned one away"
            )
        self._files.sort(key=lambda file: (file[0].position, file[0].written_at_ms), reverse=True)
        for origin, name, content in self._files:
            try:
                latest = ledger.read_records(io.BytesIO(content), self._keys)
            except MoleculeError as error:
                self._problems.append(f"{name} cannot be used: {error}")
                continue
            changes = ledger.changes_between(ledger.records_of(state, origin.kinds), latest)
            if changes and origin.position < (state.generation.number, state.index):
                self._problems.append(f"the newest ledger, {name}, is older than the restored data")
                break
            return LedgerResult(changes, origin.written_at_ms)
        return LedgerResult()


def require_ledger(
    result: LedgerResult, state: ClusterState, config: NodeConfig, *, allow_missing: bool
) -> LedgerResult:
    """Raise `Conflict` for a problem unless it is allowed. If regulated, revoke everything."""
    if not result.problem:
        return result
    is_regulated = config.security.is_regulated
    if not allow_missing:
        consequence = (
            "which revokes all API tokens and sessions and disables all local users"
            if is_regulated
            else "and then repeat the revocations and erasures that the data lacks"
        )
        raise Conflict(
            f"revoked access and erased data could return, because {result.problem}. Provide the "
            f"newest {ledger.SUFFIX} files and their key, and remove damaged ones. If there are "
            f"none, pass --allow-missing-ledger, {consequence}"
        )
    if not is_regulated:
        return result
    kinds = (TOKENS.name, SESSIONS.name, USERS.name)
    values = {key: value for key, (value, _) in ledger.records_of(state, kinds).items()}
    values |= {(each.kind, each.name): each.value for each in result.changes if each.kind in kinds}
    changes = [change for change in result.changes if change.kind not in kinds]
    for (kind, name), value in values.items():
        if kind == USERS.name and value:
            user = TypeAdapter(User).validate_json(value)
            changes.append(USERS.put(name, replace(user, is_disabled=True)))
        else:
            changes.append(c.AccessChange(kind=kind, name=name))
    return replace(result, changes=changes, revokes_all=True)
