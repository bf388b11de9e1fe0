"""Start a node process: take its launch parameters, and open and load its data directory.

Invariant: if the data directory cannot be trusted, the node stops with an error. It never starts
empty instead.
"""

import asyncio
import contextlib
import secrets
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import NoReturn

from molecule import __version__
from molecule.cluster.apply import StateMachine
from molecule.cluster.rules import feature_gates
from molecule.cluster.rules.scheduling import reserved_slots
from molecule.config import NodeConfig
from molecule.model.naming.locations import stored_location
from molecule.model.runtime.storage_cipher import RECORD_KIND
from molecule.node.agent import machine_capacity
from molecule.node.agent.decisions import AgentCore
from molecule.node.agent.registration import installed_software
from molecule.node.agent.worker_pool import WorkerPool
from molecule.node.clocks import cluster_clock
from molecule.raft.model.settings import RaftLimits
from molecule.raft.runtime.data_directory import DataDirectory, open_data_directory
from molecule.storage.disk_reserve import DiskReserve
from molecule.storage.documents.store import DocumentStore
from molecule.storage.row_types import EMPTY_MARK, Mark
from molecule.storage.state_store import StateStore
from molecule.vault.storage_key import StorageKey
from molecule.vault.vault import open_storage_key
from molecule.wire.v1 import commands_pb2 as c


@dataclass(frozen=True, slots=True)
class LaunchParameters:
    """The parameters that the supervisor passed to this incarnation of the node process."""

    life: str
    socket_path: Path
    secret: str
    control_fd: int
    wall: Callable[[], int] = cluster_clock.wall_ms
    """The wall clock that this node uses."""


@dataclass(frozen=True, slots=True)
class OpenedData:
    """The open data directory, with its stores and the state loaded from them."""

    folder: DataDirectory
    store: StateStore
    documents: DocumentStore
    machine: StateMachine
    storage_key: StorageKey

    async def failed(self) -> NoReturn:
        """Wait until the document store fails, then raise its error. Only a restart recovers."""
        raise await self.documents.failed()

    async def close(self) -> None:
        """Close the stores, then unlock the data directory so that it is not reopened too early."""
        await self.store.close()
        await self.documents.close()
        self.folder.close()


def registration_command(config: NodeConfig, launch: LaunchParameters) -> c.RegisterNode:
    """Build the command that registers this incarnation of the node with the cluster."""
    return c.RegisterNode(
        node=config.id,
        life=launch.life,
        labels=config.labels,
        zone=config.zone,
        slots=0 if config.witness else reserved_slots.with_reserve(config.slots),
        witness=config.witness,
        location=stored_location(config.location),
        rpc_address=config.rpc if config.role == "voter" else "",
        http_address=config.http if config.role == "voter" else "",
        software=feature_gates.software_string(__version__),
        voter=config.role == "voter",
        signs=config.ca_key is not None,
        installed=installed_software(),
    )


def build_agent_core(config: NodeConfig, launch: LaunchParameters) -> AgentCore:
    """Construct the agent's decision logic, sized for this machine."""
    lease_us = config.effective_timing.lease_ms * 1000
    return AgentCore(
        node=config.id,
        life=launch.life,
        pool=WorkerPool(
            shared_max=config.workers,
            starting_max=machine_capacity.cpus(machine_capacity.cgroups()),
            lease_us=lease_us,
            limits=config.limits,
        ),
        lease_us=lease_us,
        limits=config.limits,
    )


async def open_data(config: NodeConfig, *, bounds: RaftLimits | None = None) -> OpenedData:
    """Lock, check and load the data directory.

    `bounds` sets the size limits of a new journal. Raises `DamagedData`, which explains the problem
    and its fix.
    """
    folder = await asyncio.to_thread(
        open_data_directory,
        Path(config.data),
        cluster=config.cluster,
        node=config.id,
        voters=config.voters,
        new_birth=secrets.token_hex(16),
        bounds=bounds,
    )
    try:
        # Even opening needs some space. On a full disk it is taken from the reserve.
        with contextlib.suppress(OSError):
            await asyncio.to_thread(DiskReserve(Path(config.data), config.headroom).adjust)
        return await _load(config, folder)
    except BaseException:
        folder.close()
        raise


async def _load(config: NodeConfig, folder: DataDirectory) -> OpenedData:
    state_file = folder.generation.state
    cipher = await asyncio.to_thread(open_storage_key, config)
    folder.cipher = cipher
    if await asyncio.to_thread(state_file.exists):
        store = await StateStore.open(state_file, limits=config.limits, cipher=cipher)
    else:
        store = await StateStore.create(state_file, limits=config.limits, cipher=cipher)
    try:
        machine = await restore_state_machine(store)
        if machine.state.access.kinds.get(RECORD_KIND):
            await asyncio.to_thread(cipher.activate)
        documents = await DocumentStore.open(
            Path(config.data) / "documents",
            limits=config.limits,
            clock_ms=lambda: cluster_clock.boottime_us() // 1000,
            cipher=cipher,
        )
    except BaseException:
        # The store's thread would otherwise keep the process alive after the error is printed.
        await store.close()
        raise
    return OpenedData(folder, store, documents, machine, cipher)


async def restore_state_machine(store: StateStore) -> StateMachine:
    """Restore the state machine from the store's snapshot."""
    mark = store.mark
    is_new = mark == EMPTY_MARK
    machine = StateMachine() if is_new else await asyncio.to_thread(_restore, store, mark)
    machine.state.keyed.disk = store.keyed
    return machine


def _restore(store: StateStore, mark: Mark) -> StateMachine:
    # Close the cursor here even if a row is unreadable: SQLite forbids closing it from another
    # thread.
    with contextlib.closing(store.snapshot_rows()) as stored_rows:
        rows = ((row.table, row.key.decode(), row.value) for row in stored_rows)
        return StateMachine.restore(rows, index=mark.index, term=mark.term, rolling_hash=mark.hash)
