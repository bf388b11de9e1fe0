"""Rebuild a cluster from one surviving voter after a majority of the disks is lost.

Data that only the other voters had is gone, and cannot be identified. Recovery is therefore
rejected while a safer option exists, and its result reports what is known about the loss.

Invariant: a voter that is still reachable is never superseded.
"""

import asyncio
import secrets
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from molecule.cluster.views.promotion_views import needs_any
from molecule.config import NodeConfig
from molecule.model.errors import Conflict, InvalidInput, MoleculeError
from molecule.node.backup import stored_settings
from molecule.node.backup.writer_and_key_selection import encryption_keys
from molecule.node.clocks import cluster_clock
from molecule.node.standby import fence_files
from molecule.offline import generation_bootstrap, liveness_check, replica_reader
from molecule.offline.generation_bootstrap import FirstVoter
from molecule.offline.ledger_replay import LedgerResult, LedgerSearch, require_ledger
from molecule.offline.replica_reader import StoredReplica
from molecule.raft.model.settings import RaftLimits
from molecule.raft.runtime.data_directory import open_data_directory
from molecule.storage.documents.store import DocumentStore
from molecule.vault.vault import open_storage_key

_LISTED_EXECUTIONS_MAX: Final = 100


async def recover(
    config: NodeConfig, lost: Sequence[str], *, now_ms: int, allow_missing_ledger: bool = False
) -> dict[str, Any]:
    """Turn this node's data directory into a single-voter cluster, and describe the data loss.

    Raises `Conflict` if a lost voter is reachable or a majority remains, and `DamagedData` if the
    directory is in use or damaged. An interrupted recovery can be run again.
    """
    folder = Path(config.data)
    replica = await replica_reader.read(folder, open_storage_key(config))
    if not _was_interrupted(replica):
        _check_lost(replica, lost)
    addresses = {peer.id: peer.rpc for peer in config.peers}
    addresses |= {node: at for node, at in replica.configuration.addresses.items() if at}
    await liveness_check.check_unreachable({voter: addresses.get(voter, "") for voter in lost})
    if (fence := fence_files.read(config, fence_files.FENCED)) is not None:
        await liveness_check.check_unreachable(fence.peers)
    ledger = await _read_ledger(config, replica)
    ledger = require_ledger(
        ledger, replica.machine.state, config, allow_missing=allow_missing_ledger
    )
    first_voter = FirstVoter(
        config=config,
        directory_id=secrets.token_hex(16),
        generation=generation_bootstrap.new_generation(replica.machine.state),
        cause="recover",
        former_members=replica.all_members(),
        access_changes=ledger.changes,
    )
    missing = await _start_generation(folder, replica, first_voter)
    state = replica.machine.state
    affected = [
        execution.id for execution in state.executions.values() if needs_any(execution, missing)
    ]
    return {
        **replica.summary(now_ms=now_ms),
        **ledger.summary(),
        "generation": first_voter.generation,
        "lost_voters": sorted(lost),
        "may_lack_after_index": replica.journal.last_index,
        "may_lack_after_ms": state.time_ms,
        "missing_documents": len(missing),
        "executions_without_documents": affected[:_LISTED_EXECUTIONS_MAX],
    }


async def _read_ledger(config: NodeConfig, replica: StoredReplica) -> LedgerResult:
    if (settings := stored_settings.in_effect(config, replica.machine.state)) is None:
        return LedgerResult(problem="a cluster without the `backup` setting has no ledger")
    try:
        keys = await encryption_keys(config)
    except MoleculeError as error:
        return LedgerResult(problem=f"the ledger's key cannot be read: {error.message}")
    search = LedgerSearch(config.cluster, replica.all_members(), keys)
    return await search.run(replica.machine.state, settings)


def _was_interrupted(replica: StoredReplica) -> bool:
    """Return whether an earlier recovery wrote its log entries but not the identity file."""
    voters = replica.configuration.voters
    alone = len(voters) == 1 and voters[0].node == replica.identity.node
    return alone and voters[0].birth not in ("", replica.identity.birth)


def _check_lost(replica: StoredReplica, lost: Sequence[str]) -> None:
    me, voters = replica.identity.node, replica.configuration.voter_ids
    if me not in voters and me in replica.configuration.standby_ids:
        if not set(lost) >= {member.node for member in replica.configuration.members} - {me}:
            raise Conflict(
                f"{me} is a standby replica: use `molecule standby promote`, or list all voters "
                "and all other standby replicas as lost"
            )
        return
    if me not in voters:
        raise Conflict(f"{me} was not a voter: recover from one of {', '.join(voters)}")
    unknown = sorted(set(lost) - set(voters))
    if unknown or me in lost:
        raise InvalidInput(
            f"{', '.join(unknown) or me} cannot be listed as lost: list only the other voters "
            f"({', '.join(voter for voter in voters if voter != me)})"
        )
    others = sorted(set(voters) - set(lost) - {me})
    if 2 * (len(others) + 1) > len(voters):
        raise Conflict(
            f"{', '.join([me, *others])} form a majority of the voters: start them, then "
            "remove the others with `molecule cluster leave --dead`"
        )
    if others:
        raise Conflict(
            f"{', '.join(others)} may have newer data than {me}: compare them with "
            "`molecule cluster inspect`, recover from the one with the highest last term "
            "and index, and list all others as lost"
        )


async def _start_generation(
    folder: Path, replica: StoredReplica, first_voter: FirstVoter
) -> frozenset[str]:
    """Write the new generation, and return the referenced documents that this node lacks."""
    identity = replica.identity
    data_folder = await asyncio.to_thread(
        open_data_directory,
        folder,
        cluster=first_voter.config.cluster,
        node=first_voter.config.id,
        voters=identity.voters,
        new_birth=identity.birth,
    )
    try:
        data_folder.cipher = replica.journal.cipher
        documents = await DocumentStore.open(
            folder / "documents",
            limits=first_voter.config.limits,
            clock_ms=lambda: cluster_clock.boottime_us() // 1000,
            cipher=data_folder.cipher,
        )
        try:
            missing = await documents.missing(list(replica.machine.state.documents))
        finally:
            await documents.close()
        journal, files = await asyncio.to_thread(data_folder.open_journal, RaftLimits())
        try:
            generation_bootstrap.append_bootstrap_entries(
                journal, first_voter, replica.machine.state.time_ms
            )
        finally:
            files.close()
        first_voter.identity().save(folder)
        (folder / fence_files.FENCED).unlink(missing_ok=True)
    finally:
        data_folder.close()
    return frozenset(missing)
