"""Send the old primary's executions to the promoted cluster as finished ones.

Nothing runs. Unfinished work becomes an open failure, about which the repair planner decides.

Invariant: keys and logged writes go first, and then the newest execution. If the import is
interrupted, the cluster therefore still knows the newer writes of each failure that it can see.
"""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Any, Final

import orjson

from molecule.access.policy import ActorKind
from molecule.cluster.rules import replay_table, standby_protection
from molecule.cluster.rules.executions import imported_executions, repairs, stored_keys
from molecule.cluster.state.records.access import AccessRecord
from molecule.model.errors import MoleculeError, NotFound
from molecule.model.naming import part_ids
from molecule.model.naming.ids import Digest
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.documents.payload_store import digest_of
from molecule.node.erasure.records import ERASURES
from molecule.node.submission import large_inputs
from molecule.offline.standby_import import erased_people, records
from molecule.offline.standby_import.erased_people import Remainder
from molecule.offline.standby_import.old_primary import OldPrimary, View
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.standby_recovery_pb2 import ErasureList, ImportReply
from molecule.wire.v1.write_log_pb2 import ImportRecords

_COPIED: Final = ("environment", "process", "version", "priority", "expires_at_ms", "token_owner")
_INLINE_BYTES_MAX: Final = 4_096
_UNCLEAR: Final = (
    "its input has the key of an erased person, in a record that may be someone else's: repeat "
    "that `molecule erase` with `--include {process}` or `--exclude {process}`"
)


@dataclass(frozen=True, kw_only=True)
class PromotedCluster:
    """The destination of an import."""

    send: Callable[[c.SubmitExecution], Awaitable[ImportReply]]
    add_records: Callable[[ImportRecords], Awaitable[None]]
    upload: Callable[[bytes, str], Awaitable[None]]
    erasures: ErasureList
    was_protected: bool
    was_promoted_again: bool = False


class Importer:
    """Imports `views`, which are in order of acceptance."""

    def __init__(
        self,
        old: OldPrimary,
        cluster: PromotedCluster,
        views: Sequence[View],
        *,
        reopens_completed: bool,
    ) -> None:
        self._old, self._cluster, self._reopens_completed = old, cluster, reopens_completed
        self._views = {view["id"]: view for view in views if view["durability"] == "durable"}
        self._repairs: defaultdict[str, list[View]] = defaultdict(list)
        for name, view in self._views.items():
            if view["origin"] != name:
                self._repairs[view["origin"]].append(view)
        self._dispatchers = set(map(_dispatcher, self._views.values()))
        erasures = [AccessRecord(value, 0, 0, "") for value in cluster.erasures.records]
        erasures += old.state.access.kinds.get(ERASURES.name, {}).values()
        self._erasures = list(map(ERASURES.decode, erasures))
        self._was_protected = standby_protection.is_protected(old.state)
        # Then each intent that only the old primary has was still waiting for the standby.
        self._has_sent_nothing = (
            self._was_protected and cluster.was_protected and not cluster.was_promoted_again
        )
        self._erased: dict[str, bool] = {}

    async def run(self) -> dict[str, Any]:
        """Return the outcome of each execution, oldest first."""
        results: list[dict[str, str]] = []
        try:
            await self._send_records()
        except MoleculeError as error:
            return {"executions": [], "interrupted": error.message}
        for view in reversed(self._views.values()):
            try:
                outcome, detail = await self._import(view)
            except NotFound as error:
                outcome, detail = "refused", error.message
            except MoleculeError as error:
                return {"executions": results[::-1], "interrupted": error.message}
            results.append(
                {"id": view["id"], "process": view["process"], "outcome": outcome, "detail": detail}
            )
        return {"executions": results[::-1]}

    async def _send_records(self) -> None:
        for command in records.commands(
            self._old.state,
            list(self._views.values()),
            with_held=not self._has_sent_nothing,
            with_results=not self._erasures,  # A response may name an erased person.
        ):
            command.erasures_index = self._cluster.erasures.index
            await self._cluster.add_records(command)

    async def _import(self, view: View) -> tuple[str, str]:
        if view["origin"] != view["id"] or view["begins_at"]:
            return "skipped", "it continues earlier work: repair that work instead"
        rest = await self._remainder(view)
        if rest.is_empty:
            return "skipped", "it belongs to an erased person"
        command = await self._command(view, rest)
        if rest.is_unclear and command.imported.is_open:
            return "refused", _UNCLEAR.format(process=view["process"])
        if rest.input and not rest.is_unclear:
            command.input.CopyFrom(await self._payload(rest.input, rest, view["id"]))
        if rest.result and not command.imported.is_open:
            command.imported.result.CopyFrom(await self._payload(rest.result, rest, view["id"]))
        reply = await self._cluster.send(command)
        if reply.refusal:
            return "refused", reply.refusal
        if reply.present_as:
            return "present", f"as {reply.present_as}"
        detail = "without the records of an erased person" if rest.has_lost_records else ""
        return "imported" if command.imported.is_open else "recorded", detail

    async def _remainder(self, view: View) -> Remainder:
        name, loop = view["id"], asyncio.get_running_loop()
        rest = Remainder(await self._old.content(name, "input"), b"")
        if view["state"] == ExecutionState.COMPLETED:
            rest.result = await self._old.content(name, "result")
        if not self._erasures:
            return rest

        def fetch(digest: Digest) -> bytes:
            return asyncio.run_coroutine_threadsafe(self._old.document(digest), loop).result()

        await asyncio.to_thread(erased_people.remove, rest, view, self._erasures, fetch)
        if (parent := _dispatcher(view)) in self._views:
            if parent not in self._erased:
                self._erased[parent] = (await self._remainder(self._views[parent])).is_empty
            rest.is_empty |= self._erased[parent]
        return rest

    async def _command(self, view: View, rest: Remainder) -> c.SubmitExecution:
        name, state, cluster = view["id"], self._old.state, self._cluster
        attempts = [view, *self._repairs[name]]
        past = await self._old.effects(view, attempts[1:])
        if self._has_sent_nothing:
            past.once.clear()
        record = state.executions.get(name) or stored_keys.find(state, name)
        kind, _, actor = view["actor"].partition(":")
        loses_key = rest.names_person(key := view["idempotency_key"])
        is_open = any(map(self._is_open, attempts))
        final_state = ExecutionState.CANCELLED if view.get("is_cancelled") else view["state"]
        imported = c.ImportedExecution(
            body_fingerprint=record.body_digest if record is not None else b"",
            # A source or a parent execution may have delivered the input again under another key.
            may_have_run=kind in (ActorKind.TRIGGER, ActorKind.EXECUTION)
            or name in self._dispatchers
            # Only `verify` can tell whether a request that was in flight has arrived.
            or not all(is_done for keys in past.once.values() for is_done in keys.values())
            or loses_key
            or bool(view["assume"])
            or cluster.was_promoted_again
            or (cluster.was_protected and not self._was_protected),
            state=ExecutionState.FAILED if is_open else final_state,
            is_open=is_open,
            accepted_at_ms=view["accepted_at_ms"],
            serial=view.get("serial", 0),
            attempts=sum(each["attempts"] for each in attempts),
            caught_errors=sum(each.get("caught_errors", 0) for each in attempts),
            effects=orjson.dumps(past.as_facts()),
            is_input_erased=rest.has_lost_records or bool(view.get("input_erased")),
            erasures_index=cluster.erasures.index,
            has_logged_writes=replay_table.has_logged_writes(state, view["accepted_at_ms"]),
        )
        ordering_key = view["concurrency_key"]
        return c.SubmitExecution(
            execution=name,
            idempotency_key=imported_executions.substitute_key(name) if loses_key else key,
            key_kept_ms=record.key_kept_ms if record is not None else 0,
            concurrency_key="" if rest.names_person(ordering_key) else ordering_key,
            track={} if any(map(rest.names_person, view["track"].values())) else view["track"],
            file="" if rest.names_person(file := view.get("file", "")) else file,
            actor=c.Actor(kind=kind, name=actor),
            imported=imported,
            **{field: view[field] for field in _COPIED if field in view},
        )

    def _is_open(self, view: View) -> bool:
        """Return whether an attempt may have left something undelivered."""
        if view["state"] == ExecutionState.CANCELLED or view.get("is_cancelled"):
            return False
        if view["dead_letters"]:
            return True
        if view["state"] == ExecutionState.COMPLETED:
            return self._reopens_completed
        return not repairs.is_closed(self._old.state, view["id"])

    async def _payload(self, content: bytes, rest: Remainder, execution: str) -> c.Payload:
        """Return content as a command holds it, after uploading its documents."""
        parts = large_inputs.references(content)
        for part in parts:
            stored = rest.uploads.get(Digest(part.digest)) or await self._old.document(part.digest)
            await self._cluster.upload(stored, execution)
        if len(content) <= _INLINE_BYTES_MAX:
            return c.Payload(inline=content, refers_to=parts)
        await self._cluster.upload(content, execution)
        reference = c.DocumentRef(digest=digest_of(content), size_bytes=len(content))
        return c.Payload(stored=reference, refers_to=parts)


def _dispatcher(view: View) -> str:
    kind, _, name = str(view["actor"]).partition(":")
    return part_ids.parent_of(name) or name if kind == ActorKind.EXECUTION else ""
