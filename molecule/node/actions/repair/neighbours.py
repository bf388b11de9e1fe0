"""Index the executions of a process by the age of their data, for writes that have no key."""

import asyncio
from base64 import b64decode
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from operator import attrgetter
from typing import Final

import orjson

from molecule.cluster.lifecycle import execution_json
from molecule.cluster.rules.data import retention
from molecule.cluster.rules.executions.event_reruns import REDRIVE_KEY_PREFIX
from molecule.cluster.rules.scheduling import run_queues
from molecule.model.codec import payload
from molecule.model.document import is_batch
from molecule.model.errors import NotFound
from molecule.model.naming import part_ids
from molecule.model.records import record_labels, tally
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions.repair_profile import RepairProfile, StepProfile
from molecule.node.actions.repair.sources import Owner, RepairSources, letter_id
from molecule.node.operation_handlers import View
from molecule.repair.families import Family
from molecule.storage.row_types import DeadLetterRow, HistoryQuery
from molecule.wire.v1.write_log_pb2 import DataAge

EXECUTIONS_MAX: Final = 100_000
_SEEN_MAX: Final = 500_000
"""The limit that also counts the executions that have written nothing, as in an outage."""
INPUT_BYTES_MAX: Final = 256 * 1024
"""The largest input that the planner decodes."""
_READ_AT_ONCE: Final = 100
_ANY: Final = 0
_UNLABELLED: Final = 1
_AGE: Final = attrgetter("age")
_INPUT: Final = attrgetter("origin", "age", "group", "is_set_aside")

Age = tuple[int, int]
"""The time and the serial with which an execution's data was accepted or read."""


@dataclass(slots=True, eq=False)
class Neighbour:
    """An execution that may write records, or the one that a repair would start."""

    id: str
    origin: str
    age: Age
    labels: frozenset[int]
    """Hashes of its concurrency key or else its business keys; empty if it may write anything."""
    is_repair: bool = False
    is_queued: bool = False
    """Whether the executions with its concurrency key run strictly after it."""
    group: str = ""
    """The trigger event, such as a file, that its data came from."""
    is_set_aside: bool = False
    """Whether its data is a record that a trigger has set aside."""
    data_age: DataAge | None = None
    message_keys: int = 0
    """The number of its labels, if they are the keys of its messages."""

    def shares_file_with(self, other: Neighbour) -> bool:
        """Return whether one was set aside from the other's file, so neither is the newer one."""
        if not (self.is_set_aside or other.is_set_aside) or self.origin == other.origin:
            return False
        # A stored dead letter may not name its group.
        is_named = self.group and other.group
        return self.group == other.group if is_named else self.age[0] == other.age[0]


@dataclass(slots=True)
class ByLabel:
    """Executions in the order of their age, by the records that they may concern."""

    lists: defaultdict[int, list[Neighbour]] = field(default_factory=lambda: defaultdict(list))

    def add(self, one: Neighbour) -> None:
        """Add a finished execution. The latest of an input's many redrives stands for all."""
        for label in (_ANY, *(one.labels or [_UNLABELLED])):
            ordered = self.lists[label]
            end = bisect_right(ordered, one.age, key=_AGE)
            is_same = end > 0 and _INPUT(ordered[end - 1]) == _INPUT(one)
            ordered[end - is_same : end] = [one]

    def newer_than(self, own: Neighbour) -> str:
        """Return an execution with newer data that may concern the same records, if any."""
        labels = (*own.labels, _UNLABELLED) if own.labels else (_ANY,)
        later = (one for label in labels for one in _since(self.lists.get(label, []), own.age))
        later = (one for one in later if not one.shares_file_with(own))
        return next((one.id for one in later if (one.origin, one.age) != (own.origin, own.age)), "")

    def has_same_input(self, own: Neighbour) -> bool:
        """Return whether an attempt at the same input is among them."""
        every = self.lists.get(_ANY, [])
        start, end = bisect_left(every, own.age, key=_AGE), bisect_right(every, own.age, key=_AGE)
        return any(every[at].origin == own.origin for at in range(start, end))


def _since(ordered: list[Neighbour], age: Age) -> Iterator[Neighbour]:
    """Yield the members of a sorted list that are not older than `age`, newest first."""
    return (
        ordered[at] for at in reversed(range(bisect_left(ordered, age, key=_AGE), len(ordered)))
    )


class Neighbours:
    """The executions of one process since some time. Each finished one is read only once."""

    def __init__(self, sources: RepairSources, owner: Owner) -> None:
        self._sources, self._owner = sources, owner
        self.by_writes: dict[tuple[StepProfile, ...], ByLabel] = defaultdict(ByLabel)
        """The finished executions, by the steps that may have overwritten something."""
        self.running: dict[str, Neighbour] = {}
        self._seen: set[str] = set()
        self._families: dict[str, Family] = {}
        self._from_ms = self._to_ms = sources.state().time_ms
        self._index, self._count = -1, 0
        self.loading = asyncio.Lock()

    def is_complete(self, since_ms: int) -> bool:
        """Return whether the index has every execution that has ended since this time."""
        purged_ms = retention.process_cutoff_ms(self._sources.state(), *self._owner)
        return self._has_room() and purged_ms <= since_ms

    def _has_room(self) -> bool:
        return self._count < EXECUTIONS_MAX and len(self._seen) < _SEEN_MAX

    async def load(self, since_ms: int, log_index: int) -> None:
        """Extend the index back to a time, and forward to at least a log index."""
        async with self.loading:
            state = self._sources.state()
            if log_index > self._index:
                index, now_ms = state.index, state.time_ms
                # One that finishes in between is then in the history as well.
                await self._load_running()
                await self._load_history(self._to_ms, None)
                self._index, self._to_ms = index, now_ms
            if since_ms < self._from_ms:
                await self._load_history(since_ms, self._from_ms)
                self._from_ms = since_ms

    async def describe(self, view: View) -> Neighbour:
        """Return an execution's age and labels."""
        profile = await self._sources.former_profile(self._owner, view["version"])
        name, origin = view["id"], view["origin"]
        first = await self._reader(view) if profile and profile.reads_current else origin
        dated = view if first == name else await self._sources.view(first)
        age = (dated["accepted_at_ms"], dated.get("serial", 0)) if dated else (0, 0)
        labels: Iterable[object] = ()
        keys: list[str] = []
        if profile is not None and profile.is_ordered and view["concurrency_key"]:
            labels = [view["concurrency_key"]]
        elif profile is not None and (keys := await self._message_keys(profile, dated)):
            labels = keys
        elif profile is not None and profile.has_one_record and await self._is_one_message(dated):
            labels = view["track"].items()
        is_queued = profile is not None and profile.is_ordered
        hashes = frozenset(map(hash, labels))
        group, key = (dated["group"], dated["idempotency_key"]) if dated else ("", "")
        result = Neighbour(name, origin, age, hashes, origin != name, is_queued, group)
        result.message_keys = len(keys)
        if not key.startswith(REDRIVE_KEY_PREFIX):
            return result
        try:
            row = await self._sources.reads.dead_letters.row(key.removeprefix(REDRIVE_KEY_PREFIX))
        except NotFound:
            return replace(result, age=(0, 0))
        return replace(await self.describe_set_aside(row), id=name, origin=origin)

    async def data_age(self, item: View | DeadLetterRow) -> DataAge:
        """Return the age that the stored documents of a failure have in the write log."""
        view = None if isinstance(item, DeadLetterRow) else await self._sources.view(item["origin"])
        if isinstance(item, DeadLetterRow):
            first = await self.describe_set_aside(item)
        else:
            first = await self.describe(view or item)
        age = DataAge(input_ms=max(first.age[0], 1), input_serial=first.age[1])
        age.set_aside_from = (first.group or first.id) if first.is_set_aside else ""
        if not isinstance(item, DeadLetterRow):
            reader = await self._sources.view(await self._reader(item))
            age.read_ms = reader["started_at_ms"] if reader else age.input_ms
            age.read_serial = reader.get("serial", 0) if reader else 0
        return age

    async def _reader(self, view: View) -> str:
        name, origin = view["id"], view["origin"]
        if name == origin:
            return str(name)
        if origin not in self._families or name not in self._families[origin].attempts:
            self._families[origin] = await self._sources.reads.executions.retries.family(origin)
        return self._families[origin].reader_of(name)

    async def describe_set_aside(self, row: DeadLetterRow) -> Neighbour:
        """Return the age of a record that a trigger has set aside, which is that of its file."""
        documents = payload.decode_documents(await self._sources.payloads.read_row(row) or b"[]")
        group = next((str(one.properties.get("group", "")) for one in documents), "")
        name, age = letter_id(row), (row.at_ms, 0)
        return Neighbour(
            name, name, age, frozenset(), is_repair=True, group=group, is_set_aside=True
        )

    async def _message_keys(self, profile: RepairProfile, view: View | None) -> list[str]:
        """Return digests of the keys of an input's messages, or none if one is unknown."""
        if not profile.message_key or view is None or view["input_size_bytes"] > INPUT_BYTES_MAX:
            return []
        key = record_labels.InputKey(profile.message_key, is_exact=True, is_required=True)
        return record_labels.digests(key, await self._sources.input(view["id"]) or b"[]")

    async def _is_one_message(self, view: View | None) -> bool:
        """Return whether the business keys, which are the first document's, cover the input."""
        if view is None or not view["track"] or view["input_size_bytes"] > INPUT_BYTES_MAX:
            return False
        documents = payload.decode_documents(await self._sources.input(view["id"]) or b"[]")
        return len(documents) == 1 and not is_batch(documents[0])

    async def _load_running(self) -> None:
        state, (environment, process) = self._sources.state(), self._owner
        own = [
            one
            for one in state.executions.values()
            if one.process == process and one.environment == environment
            if not part_ids.parent_of(one.id)
            # The repair of a dead letter runs before the executions that it has kept waiting.
            if one.attempts or run_queues.key_of(one) not in state.key_holds
        ]
        running: dict[str, Neighbour] = {
            one.id: self.running[one.id] for one in own if one.id in self.running
        }
        new = [one for one in own if one.id not in running]
        for start in range(0, len(new), _READ_AT_ONCE):
            part = new[start : start + _READ_AT_ONCE]
            views = [execution_json.execution_view(state, one) for one in part]
            running |= {one["id"]: await self.describe(one) for one in views}
            await asyncio.sleep(0)
        self.running = running

    async def _load_history(self, from_ms: int, to_ms: int | None) -> None:
        query = HistoryQuery(
            self._owner[1], environment=self._owner[0], ended_from_ms=from_ms, ended_to_ms=to_ms
        )
        cursor, limit = "", min(self._sources.page_size, _READ_AT_ONCE)
        while self._has_room():
            page = await self._sources.store.history(query, cursor=cursor, limit=limit)
            new = [orjson.loads(row.body) for row in page.rows if row.execution not in self._seen]
            added = []
            for view in new:
                if (steps := await self._written_steps(view)) is not None:
                    added.append((view, await self.describe(view)))
                    self.by_writes[steps].add(added[-1][1])
            self._count += len(added)
            await self._on_indexed(added)
            self._seen.update(row.execution for row in page.rows)
            if not (cursor := page.cursor):
                return

    async def _on_indexed(self, added: Sequence[tuple[View, Neighbour]]) -> None:
        """Let a subclass index more about these executions."""

    async def _written_steps(self, view: View) -> tuple[StepProfile, ...] | None:
        """Return the steps that may have overwritten a record, or None if it does not count."""
        if view["durability"] != "durable":
            return None
        profile = await self._sources.former_profile(self._owner, view["version"])
        if profile is None:
            return (StepProfile(path="", index=0),)
        steps = tuple(one for one in profile.steps.values() if one.depends_on_order)
        if removals := {path for one in steps for path in one.undone_removals}:
            past, idle = await self._sources.past(view), _bypassed_steps(view)
            unused = {path for path in removals if path in idle or not past.may_have_run(path)}
            steps = tuple(one for one in steps if one.path not in unused)
        if _is_clean(view) and not profile.reads:
            return steps
        if profile.passes_reserved_rows and view["state"] == ExecutionState.COMPLETED:
            return steps
        past = await self._sources.past(view)
        return tuple(one for one in steps if past.may_have_run(one.path)) or None


def _bypassed_steps(view: View) -> set[str]:
    """Return the steps that a completed execution's counts show to have selected no document."""
    packed = b64decode(view.get(tally.FIELD, "")) if _is_clean(view) else b""
    steps = orjson.loads(tally.unpack(packed))[1:] if packed else ()
    return {
        facts[0] for facts, counts in steps if 0 < counts.get("bypassed", 0) == counts["received"]
    }


def _is_clean(view: View) -> bool:
    return view["state"] == ExecutionState.COMPLETED and not view["dead_letters"]
