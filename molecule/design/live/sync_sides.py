"""Read the sides of a sync that is not deployed.

Invariant: no write is sent, whatever a side asks for.
"""

import asyncio
import secrets
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final

from molecule.component import structure
from molecule.component.capabilities import sync_side_of
from molecule.component.contract import CallContext
from molecule.component.sync.host import SyncHost
from molecule.component.sync.sides import SideFields, SyncSide
from molecule.definition.imported.components import ImportedConnectors
from molecule.definition.imported.profile_references import ProfileReferences
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import as_node
from molecule.definition.syntax.value_reader import ValueReader
from molecule.design import draft_runs
from molecule.design.bounded_samples import Budget, Sample
from molecule.design.live import request_preview
from molecule.design.live.connections import TIME_S_MAX, DraftConnections
from molecule.design.live.recording import BYTES_MAX
from molecule.design.task_input import TaskInput
from molecule.engine.protocol import failures
from molecule.expression.names import Names
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import InvalidConfig, InvalidInput, StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.sync.links import LinkStore
from molecule.model.sync.memory_store import MemoryLinkStore
from molecule.rehearsal.mock_targets import readable

_SAMPLES_MAX: Final = 10
_TRANSIENT: Final = (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN)
_FIRST_DELAY_MS: Final = 200
_DELAY_MS_MAX: Final = 60_000


def sync_step(definition: ProcessDefinition) -> StepNode:
    """Return a process's `sync` step, or raise `InvalidInput`."""
    if definition.sync_step is not None:
        return definition.sync_step
    raise InvalidInput(f"process: {definition.name} has no sync step")


async def reading_host(
    task: TaskInput, connections: DraftConnections, store: LinkStore, *, retries: int = 0
) -> SyncHost:
    """Return a host that reads through a draft's connections."""
    environment, reader = await asyncio.to_thread(task.environment), _Reader(connections, retries)
    names = Names(environment=environment.expression_value, now_ms=_now_ms())
    return SyncHost(
        store, lambda name: partial(reader.send, name), names, _now_ms, redact=connections.redact
    )


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


class _Reader:
    def __init__(self, connections: DraftConnections, retries: int) -> None:
        self._connections, self._retries = connections, retries
        # A draft's requests pass no concurrency limit, so each connection gets one at a time.
        self._turns: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def send[T](
        self,
        name: str,
        perform: Callable[[Any, CallContext], Awaitable[T]],
        *,
        is_write: bool = False,
    ) -> T:
        if is_write:
            raise StepError("a plan cannot write", error_class=ErrorClass.PERMANENT)
        async with self._turns[name]:
            for retry in range(self._retries):
                try:
                    return await self._send_once(name, perform)
                except StepError as error:
                    delay_ms = max(_FIRST_DELAY_MS << retry, failures.from_error(error).after_ms)
                    if error.error_class not in _TRANSIENT or delay_ms > _DELAY_MS_MAX:
                        raise
                await asyncio.sleep(delay_ms / 1_000)
            return await self._send_once(name, perform)

    async def _send_once[T](
        self, name: str, perform: Callable[[Any, CallContext], Awaitable[T]]
    ) -> T:
        deadline = asyncio.get_running_loop().time() + TIME_S_MAX
        key = EffectKey(f"draft-{secrets.token_hex(12)}")
        call = CallContext(key, TIME_S_MAX, deadline, lambda: None)
        try:
            async with asyncio.timeout_at(deadline + 1):
                return await perform(await self._connections.client(name), call)
        except TimeoutError:
            raise StepError(
                f"{name} did not respond within {TIME_S_MAX} s",
                error_class=ErrorClass.TRANSIENT_DEFINITE,
                error_code="timeout",
            ).blaming(Blame.TARGET) from None


async def sample(task: TaskInput, connections: DraftConnections) -> dict[str, Any]:
    """Return the fields and first records of a side. Raises `InvalidInput` for bad settings."""
    name = task.arguments["connection"]
    connection = await connections.resolve(name)
    if (side_class := sync_side_of(connection.connector.build)) is None:
        raise InvalidInput(f"connection: the connector of {name} cannot be a side of a sync")
    unbound = await asyncio.to_thread(_create_sides, task, side_class, connection.connector.type)
    host = await reading_host(task, connections, MemoryLinkStore())
    side, naming = (one.for_run(host.send_for(name), host.names) for one in unbound)
    view: dict[str, Any] = {"findings": [], "error": None, "documents": [], "fields": []}
    view |= {"notes": [], "destinations": request_preview.destinations_of([connection])}
    try:
        declared, page = await naming.field_names(), await side.list_page(None, None)
    except Exception as error:  # noqa: BLE001 - a connector's library may raise anything
        return view | {"error": draft_runs.failure_view(connections.failure(error))}
    records = Sample(Budget(BYTES_MAX), _SAMPLES_MAX)
    for record in page.records[:_SAMPLES_MAX]:
        records.add(readable(connections.redact(dict(record.values))))
    if declared:
        view["structure"] = connections.redact(structure.of_columns(declared))
    fields = declared or dict.fromkeys(field for one in page.records for field in one.values)
    return view | {"documents": records.values, "fields": connections.redact(list(fields))}


def _create_sides(task: TaskInput, side_class: type[SyncSide], connector: str) -> list[SyncSide]:
    """Return a side that reads whole records, and one that names all fields that can be mapped."""
    findings = Findings("", limit=task.limits.findings_max)
    reader = ValueReader(findings, task.registry.expressions, task.limits)
    node = as_node(task.arguments["settings"])
    if "record" in node.items and "record" not in side_class.settings:
        files = {**(task.deployed.files if task.deployed else {}), **task.files}
        profiles = ImportedConnectors.of(files, task.registry).registry().profiles
        references = ProfileReferences(reader, profiles, set())
        if expanded := references.side(node, connector, "settings", is_child=False):
            node = expanded.node
    config = None if findings.errors else reader.config(node, side_class.settings, "settings")
    if config is None:
        raise InvalidInput("; ".join(f"{one.where}: {one.what}" for one in findings.errors))
    try:
        reads = (None, frozenset[str]())
        return [side_class(config, SideFields(x, frozenset(), (), frozenset())) for x in reads]
    except InvalidConfig as error:
        raise InvalidInput(f"settings: {error.message}") from None
