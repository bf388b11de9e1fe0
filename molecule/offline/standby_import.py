"""Submit the executions in a rejoined node's old data to the promoted cluster.

Each keeps its ID and idempotency key, so a repeated import or a caller's retry finds it.
"""

import asyncio
from collections.abc import Mapping
from contextlib import AsyncExitStack
from dataclasses import dataclass
from typing import Any, Final

import orjson

from molecule.access.policy import ActorKind
from molecule.cluster.rules import standby_protection
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import Conflict, MoleculeError, NotFound, Unavailable
from molecule.model.naming.ids import Digest
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.certificates import node_certificate
from molecule.node.documents.peer_client import PeerDocumentClient
from molecule.node.standby import fence_files
from molecule.node.standby.promotion_plan import configuration_in
from molecule.node.submission import large_inputs
from molecule.offline import replica_reader, standby_rejoin, unreplicated_executions
from molecule.offline.replica_reader import StoredReplica
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.standby_recovery_client import RecoveryClient
from molecule.storage.documents.store import DocumentStore
from molecule.storage.state_store import StateStore
from molecule.vault.vault import open_storage_key
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.standby_recovery_pb2 import ReplicaReport

_View = Mapping[str, Any]

_CALL_S: Final = 15.0
_COPIED: Final = (
    *("environment", "process", "version", "idempotency_key", "concurrency_key"),
    *("track", "priority", "expires_at_ms", "token_owner"),
)


async def import_executions(config: NodeConfig, *, completed: bool) -> dict[str, Any]:
    """Import the unreplicated executions in their order, and return the outcome of each."""
    marker = fence_files.read(config, fence_files.REJOINED)
    if marker is None or fence_files.read(config, fence_files.FENCED) is not None:
        raise Conflict(f"{config.id} has not rejoined: run `molecule standby rejoin` first")
    folder = standby_rejoin.old_data_folder(config, marker)
    listed = orjson.loads((folder / standby_rejoin.REPORT).read_bytes())["unreplicated"]
    if not listed:
        return {"executions": []}
    old, limits = config.model_copy(update={"data": str(folder)}), config.limits
    replica = await replica_reader.read(folder, open_storage_key(old))
    views = await unreplicated_executions.views_since(old, replica, listed[0]["accepted_at_ms"])
    ids, cipher = {each["id"] for each in listed}, replica.journal.cipher
    async with AsyncExitStack() as stack:
        channels = PeerChannels(node_certificate.load(config), limits=limits)
        stack.push_async_callback(channels.close)
        client = RecoveryClient(channels, within_s=_CALL_S)
        leader = await standby_rejoin.find_leader(client, dict(marker.peers))
        rows = await StateStore.open(
            replica_reader.active_state_file(folder), limits=limits, cipher=cipher
        )
        stack.push_async_callback(rows.close)
        documents = await standby_rejoin.open_documents(old, replica)
        stack.push_async_callback(documents.close)
        peers = PeerDocumentClient(
            address_of=configuration_in(leader).addresses.get,
            channels=channels,
            limits=limits,
            cipher=cipher,
        )
        importer = _Importer(
            replica, rows, documents, peers, client, leader, marker.generation, completed
        )
        return await importer.run([view for view in views if view["id"] in ids])


def _skip_reason(view: _View, *, completed: bool) -> str:
    if view["state"] == ExecutionState.CANCELLED or view.get("is_cancelled"):
        return "it was cancelled"
    if view["state"] == ExecutionState.COMPLETED and not completed:
        return "it completed on the old primary; to run it again, add --completed"
    if view["origin"] != view["id"] or view["begins_at"]:
        return "it continues earlier work: repair or import that work instead"
    return "its input was erased" if view.get("input_erased") else ""


def _submission(state: ClusterState, view: _View, payload: c.Payload) -> c.SubmitExecution:
    kind, _, name = view["actor"].partition(":")
    record = state.executions.get(view["id"]) or state.ended.get(view["id"])
    # A source or a parent execution may have delivered the input again under another key.
    is_redelivered = kind in (ActorKind.TRIGGER, ActorKind.EXECUTION)
    return c.SubmitExecution(
        execution=view["id"],
        input=payload,
        actor=c.Actor(kind=kind, name=name),
        imported=c.ImportedExecution(
            body_fingerprint=record.body_digest if record is not None else b"",
            may_have_run=is_redelivered
            or bool(view["assume"])
            or not standby_protection.is_protected(state),
        ),
        **{field: view[field] for field in _COPIED if field in view},
    )


@dataclass(frozen=True)
class _Importer:
    replica: StoredReplica
    rows: StateStore
    documents: DocumentStore
    peers: PeerDocumentClient
    client: RecoveryClient
    leader: ReplicaReport
    rejoined_generation: int
    includes_completed: bool

    async def run(self, views: list[_View]) -> dict[str, Any]:
        results: list[dict[str, str]] = []
        for view in views:
            try:
                outcome, detail = await self._import(view)
            except NotFound as error:
                outcome, detail = "refused", error.message
            except MoleculeError as error:
                # Later executions must not overtake this one.
                return {"executions": results, "interrupted": error.message}
            results.append(
                {"id": view["id"], "process": view["process"], "outcome": outcome, "detail": detail}
            )
        return {"executions": results}

    async def _import(self, view: _View) -> tuple[str, str]:
        if reason := _skip_reason(view, completed=self.includes_completed):
            return "skipped", reason
        command = _submission(self.replica.machine.state, view, await self._input(view["id"]))
        # After a further promotion, another lost primary may have run the input.
        command.imported.may_have_run |= self.leader.raft_generation != self.rejoined_generation
        node = self.leader.leader
        reply = await self.client.import_execution(
            node, configuration_in(self.leader).addresses[node], command
        )
        if reply.refusal:
            return "refused", reply.refusal
        return ("present", f"as {reply.present_as}") if reply.present_as else ("imported", "")

    async def _input(self, execution: str) -> c.Payload:
        """Return an execution's input, after uploading its documents."""
        if execution in self.replica.unflushed_inputs:
            recent = self.replica.unflushed_inputs[execution] or c.Payload()
            inline, digest = recent.inline, recent.stored.digest
        else:
            row = await self.rows.payload(execution, "input")
            inline, digest = (row.inline or b"", row.digest or "") if row else (b"", "")
        if not (inline or digest):
            raise NotFound("the old primary no longer stores the input")
        content = inline or await self._upload(digest, execution)
        parts = large_inputs.references(content)
        for part in parts:
            await self._upload(part.digest, execution)
        if inline:
            return c.Payload(inline=inline, refers_to=parts)
        return c.Payload(
            stored=c.DocumentRef(digest=digest, size_bytes=len(content)), refers_to=parts
        )

    async def _upload(self, digest: str, execution: str) -> bytes:
        content = await self.documents.get(Digest(digest))
        if content is None:
            raise NotFound("this node lacks a part of the input: import from another old replica")
        voters, failures = configuration_in(self.leader).voter_ids, []
        for voter in voters:
            try:
                async with asyncio.timeout(_CALL_S):
                    await self.peers.put_at(voter, content, execution, 0)
            except (MoleculeError, TimeoutError) as error:
                failures.append(f"{voter}: {str(error) or 'timed out'}")
        if 2 * len(failures) >= len(voters):
            raise Unavailable(f"too few voters stored an input ({'; '.join(failures)})")
        return content
