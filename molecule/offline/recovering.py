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

from molecule.config import NodeConfig
from molecule.model.errors import Conflict, InvalidInput
from molecule.node import clock
from molecule.offline import copies, founding, living
from molecule.offline.copies import Copy
from molecule.offline.founding import Founder
from molecule.raft.generation import open_data_folder
from molecule.raft.settings import Bounds
from molecule.storage.documents import DocumentStore

_NAMED_MAX: Final = 100


async def recover(config: NodeConfig, lost: Sequence[str], *, now_ms: int) -> dict[str, Any]:
    """Turn this node's data directory into a single-voter cluster, and describe the data loss.

    Raises `Conflict` if a lost voter is reachable or a majority remains, and `DamagedData` if the
    directory is in use or damaged. An interrupted recovery can be run again.
    """
    folder = Path(config.data)
    copy = await copies.read(folder)
    if not _was_broken_off(copy):
        _check_lost(copy, lost)
    addresses = {peer.id: peer.rpc for peer in config.peers}
    addresses |= {node: at for node, at in copy.configuration.addresses.items() if at}
    await living.refuse({voter: addresses.get(voter, "") for voter in lost})
    founder = Founder(
        config=config,
        birth=secrets.token_hex(16),
        generation=founding.new_generation(copy.machine.state),
        cause="recover",
        former=copy.former(),
    )
    missing = await _take_over(folder, copy, founder)
    state = copy.machine.state
    concerned = [
        execution.id
        for execution in state.executions.values()
        if missing.intersection(execution.input.digests)
        or (execution.progress and missing.intersection(execution.progress.position.digests))
    ]
    return {
        **copy.told(now_ms=now_ms),
        "generation": founder.generation,
        "lost_voters": sorted(lost),
        "may_lack_after_index": copy.journal.last_index,
        "may_lack_after_ms": state.time_ms,
        "missing_documents": len(missing),
        "executions_without_documents": concerned[:_NAMED_MAX],
    }


def _was_broken_off(copy: Copy) -> bool:
    """Return whether an earlier recovery appended its entries but did not save the identity."""
    voters = copy.configuration.voters
    alone = len(voters) == 1 and voters[0].node == copy.identity.node
    return alone and voters[0].birth not in ("", copy.identity.birth)


def _check_lost(copy: Copy, lost: Sequence[str]) -> None:
    me, voters = copy.identity.node, copy.configuration.voter_ids
    if me not in voters:
        raise Conflict(f"{me} was not a voter: recover from one of {', '.join(voters)}")
    unknown = sorted(set(lost) - set(voters))
    if unknown or me in lost:
        raise InvalidInput(
            f"{', '.join(unknown) or me} cannot be listed as lost: list only the other voters "
            f"among {list(voters)}"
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


async def _take_over(folder: Path, copy: Copy, founder: Founder) -> frozenset[str]:
    """Write the new generation, and return the referenced documents that this node lacks."""
    who = copy.identity
    held = await asyncio.to_thread(
        open_data_folder,
        folder,
        cluster=founder.config.cluster,
        node=founder.config.id,
        voters=who.voters,
        new_birth=who.birth,
    )
    try:
        documents = await DocumentStore.open(
            folder / "documents",
            limits=founder.config.limits,
            clock_ms=lambda: clock.boottime_us() // 1000,
        )
        try:
            missing = await documents.missing(list(copy.machine.state.documents))
        finally:
            await documents.close()
        journal, files = await asyncio.to_thread(held.open_journal, Bounds())
        try:
            founding.append(journal, founder, copy.machine.state.time_ms)
        finally:
            files.close()
        founder.identity().save(folder)
    finally:
        held.close()
    return frozenset(missing)
