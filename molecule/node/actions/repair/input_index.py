"""Index the inputs of a process by their records, to find those that outdate a stored one."""

import hashlib
import re
from bisect import insort
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import Any, Final, NamedTuple

from molecule.cluster.lifecycle import execution_json
from molecule.cluster.rules.data.once_per_record import Record
from molecule.cluster.state.cluster_state import ClusterState
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.model.codec import payload
from molecule.model.design_tasks import Task
from molecule.model.document import is_batch
from molecule.model.naming import part_ids
from molecule.model.runtime.versions.repair_profile import RepairProfile, StepProfile
from molecule.node.actions.repair import previews
from molecule.node.actions.repair.cases import CaseReader, Subject
from molecule.node.actions.repair.neighbours import INPUT_BYTES_MAX, Age, Neighbour, Neighbours
from molecule.node.actions.repair.sources import Owner, RepairSources
from molecule.node.operation_handlers import View
from molecule.repair import newer_inputs
from molecule.repair.facts import Plan
from molecule.repair.families import Family
from molecule.repair.newer_inputs import Arrival, InputRecords, KeyedRecord, NewerInputs
from molecule.repair.row_comparison import ROWS_MAX, Outdated

_AT_ONCE: Final = 100
_RECORDS_MAX: Final = 300_000
_RESEND_WINDOW_MS: Final = 3_600_000
"""How long before an input a repair looks for an earlier delivery of it."""
_RECORD_KEY: Final = re.compile(r"[0-9a-f]{16}")
"""The concurrency key that `with_default_order` gives the events of one record."""


class _Input(NamedTuple):
    """An execution that has got an input of its own."""

    age: Age
    id: str
    size_bytes: int
    runs_alone: bool = False
    has_record_key: bool = False
    """Whether the trigger has named its one record."""


@dataclass(slots=True)
class _Keys:
    """The `once_per` keys that one version gives the inputs."""

    version: str
    at_ms: int
    examined: int = 0
    inputs: dict[str, InputRecords] = field(default_factory=dict)
    newest: dict[tuple[str, str], tuple[Age, InputRecords, KeyedRecord]] = field(
        default_factory=dict
    )
    arrivals: dict[tuple[str, str], list[Arrival]] = field(default_factory=dict)
    """By step and key, oldest first."""
    unknown: tuple[Age, str] = ((0, 0), "")
    """The newest input that could not be examined."""
    count: int = 0

    def add(self, source: _Input, one: InputRecords) -> None:
        age = source.age
        self.inputs[one.execution] = one
        self.count += len(one.records)
        if one.is_unknown and not source.has_record_key:
            self.unknown = max(self.unknown, (age, one.execution))
        for record in one.records:
            name = (record.step, record.key)
            arrival = Arrival(age, one.values, record)
            insort(self.arrivals.setdefault(name, []), arrival, key=lambda each: each.age)
            former = self.newest.get(name)
            if former is None or former[0] <= age:
                self.newest[name] = (age, one, record)


class InputIndex(Neighbours):
    """Every input since some time, whether its execution has written, failed or not yet started."""

    def __init__(self, sources: RepairSources, owner: Owner) -> None:
        super().__init__(sources, owner)
        self._inputs: dict[str, _Input] = {}
        self._by_label: dict[Hashable, _Input] = {}
        self._keys = _Keys("", 0)
        self.newest = _Input((0, 0), "", 0)

    async def describe(self, view: View) -> Neighbour:
        """Return only an execution's age."""
        return Neighbour(view["id"], view["origin"], _input_of(view).age, frozenset())

    async def _written_steps(self, view: View) -> tuple[StepProfile, ...] | None:
        return () if _has_own_input(view) else None

    async def _on_indexed(self, added: Sequence[tuple[View, Neighbour]]) -> None:
        for view, _ in added:
            self._add(view)

    async def _load_running(self) -> None:
        state = self._sources.state()
        for one in state.executions.values():
            is_own = (one.environment, one.process) == self._owner
            if is_own and one.id not in self._inputs and not part_ids.parent_of(one.id):
                self._add(execution_json.execution_view(state, one))

    def _add(self, view: View) -> None:
        if not _has_own_input(view) or view["id"] in self._inputs:
            return
        self._inputs[view["id"]] = one = _input_of(view)
        self.newest = max(self.newest, one)
        for label in _labels(view):
            self._by_label[label] = max(self._by_label.get(label, one), one)

    async def keys(self, version: str, profile: RepairProfile) -> _Keys:
        """Return the keys of all inputs. A worker computes those of each input only once."""
        async with self.loading:
            if self._keys.version != version:
                self._keys = _Keys(version, self._sources.state().time_ms)
            keys = self._keys
            if keys.examined == len(self._inputs) or not _has_keys(profile):
                return keys
            for batch in _batches(list(islice(self._inputs.values(), keys.examined, None))):
                if keys.count > _RECORDS_MAX:
                    keys.unknown = max(keys.unknown, (self.newest.age, ""))
                    break
                examined = await self._examine(keys, profile, batch)
                for one, records in zip(batch, examined, strict=True):
                    keys.add(one, records)
                keys.examined += len(batch)
            return keys

    async def records_of(self, keys: _Keys, profile: RepairProfile, one: _Input) -> InputRecords:
        """Return the records of one execution's input."""
        return keys.inputs.get(one.id) or (await self._examine(keys, profile, [one]))[0]

    def with_label(self, label: Hashable, age: Age) -> _Input | None:
        """Return the newest input with a label, if it is newer than `age`."""
        newest = self._by_label.get(label)
        return newest if newest and newest.age > age else None

    async def _examine(
        self, keys: _Keys, profile: RepairProfile, batch: Sequence[_Input]
    ) -> list[InputRecords]:
        results = {one.id: InputRecords(execution=one.id, is_unknown=True) for one in batch}
        contents: dict[str, bytes] = {}
        for one in batch:
            # An input that has crashed a worker must not reach a shared one.
            is_usable = one.size_bytes <= previews.INPUT_BYTES_MAX and not one.runs_alone
            if is_usable and (content := await self._sources.input(one.id)) is not None:
                contents[one.id] = content
        answers: list[dict[str, Any]] = [{"records": []}] * len(contents)
        if contents and _has_keys(profile):
            order = {"id": "repair", "origin": "repair", "accepted_at_ms": keys.at_ms}
            order |= {"begins_at": "", "step": "", "skipped": [], "sends_stored": False}
            answer = await previews.ask(
                self._sources,
                self._owner,
                keys.version,
                Task.PREVIEW_INPUTS,
                order | {"rows_max": ROWS_MAX, "count": len(contents)},
                {f"{at}/input": one for at, one in enumerate(contents.values())},
            )
            if isinstance(answer, str):
                return list(results.values())
            answers = answer["inputs"]
        for (name, content), facts in zip(contents.items(), answers, strict=True):
            records = tuple(map(KeyedRecord._make, facts["records"]))
            fields: dict[str, Any] = facts | {"records": records}
            results[name] = InputRecords(**fields, execution=name, values=_values_digest(content))
        return list(results.values())


async def outdated_writes(
    sources: RepairSources, cases: CaseReader, subject: Subject, plan: Plan, steps: Sequence[str]
) -> tuple[Outdated, ...]:
    """Return the writes to these steps whose records have since got a different input."""
    case, profile = subject.case, subject.case.profile
    if subject.view is None or (index := cases.index(InputIndex, subject.owner)) is None:
        return ()
    has_keys = {path: profile.steps[path].has_once_per for path in steps}
    if not (any(has_keys.values()) or _labels(subject.view)):
        return ()  # Nothing names a record.
    family = await cases.family(case.origin)
    reader = family.reader_of(case.execution)
    first = await sources.view(case.origin)
    stored = first if reader == case.origin else await sources.view(reader)
    if first is None or stored is None:
        return tuple(Outdated(path, "", "", is_certain=False) for path in steps)
    age = _input_of(first).age
    await index.load(max(age[0] - _RESEND_WINDOW_MS, 0), cases.seen_index)
    if not index.is_complete(age[0]):
        return tuple(Outdated(path, "", "", is_certain=False) for path in steps)
    is_newest = index.newest.age <= age
    if is_newest and not any(has_keys.values()):
        return ()
    keys = await index.keys(subject.version.id, profile)
    newer = await _same_label(sources, index, keys, subject, first)
    if not (newer.same_label or any(has_keys.values())):
        return ()
    own = await index.records_of(keys, profile, _input_of(stored))
    if own.is_unknown and is_newest:
        return ()
    if own.is_unknown:
        whole = (Outdated(path, "", stored["id"], is_certain=False) for path in steps)
        return (*whole, *_uncompared(own, steps, stored["id"]))
    newest = (keys.newest.get((one.step, one.key)) for one in own.records)
    by_key = {(x[2].step, x[2].key): x[1:] for x in newest if x and x[0] > age}
    owed = _OwedRecords(sources.state(), subject, plan, own, family)
    outdated = list(newer_inputs.compare(own, replace(newer, by_key=by_key), has_keys, owed))
    known = {(one.step, one.name) for one in outdated}
    unsettled = (x for x in own.records if x.step in steps and (x.step, x.name) not in known)
    outdated += (
        Outdated(one.step, "", "", one.name, is_certain=False, is_contested=True)
        for one in unsettled
        if not one.is_dropped and owed(one)
        if newer_inputs.is_contested(
            Arrival(age, own.values, one),
            keys.arrivals.get((one.step, one.key), ()),
            joins_rows=profile.steps[one.step].joins_rows,
        )
    )
    if keys.unknown[0] > age:
        still_owed = replace(own, records=list(filter(owed, own.records)))
        outdated += _uncompared(still_owed, steps, keys.unknown[1])
    return tuple(map(owed.locate, outdated))


async def has_newer_input(sources: RepairSources, cases: CaseReader, subject: Subject) -> bool:
    """Return whether `outdated_writes` has seen a later input with the same key of the trigger."""
    index, case = cases.index(InputIndex, subject.owner), subject.case
    first = await sources.view(case.origin) if subject.view else None
    if index is None or first is None or (case.former_profile or case.profile).is_ordered:
        return False
    return index.with_label(first["concurrency_key"], _input_of(first).age) is not None


async def is_all_sent(
    sources: RepairSources, cases: CaseReader, subject: Subject, plan: Plan, steps: Sequence[str]
) -> bool:
    """Return whether the keys of `once_per` keep every record of a plan from these steps."""
    case, profile = subject.case, subject.case.profile
    index = cases.index(InputIndex, subject.owner)
    if (
        index is None
        or subject.view is None
        or not all(profile.steps[x].has_once_per for x in steps)
    ):
        return False
    family = await cases.family(case.origin)
    if (stored := await sources.view(family.reader_of(case.execution))) is None:
        return False
    keys = await index.keys(subject.version.id, profile)
    own = await index.records_of(keys, profile, _input_of(stored))
    if own.is_unknown or own.is_partial or not {x.step for x in own.records}.issuperset(steps):
        return False
    owed = _OwedRecords(sources.state(), subject, plan, own, family)
    return not any(owed(one) for one in own.records if one.step in steps)


def _uncompared(own: InputRecords, steps: Sequence[str], execution: str) -> list[Outdated]:
    """Return a write for each known record, so that the question can name it."""
    records = (one for one in own.records if one.step in steps and not one.is_dropped)
    return [Outdated(one.step, "", execution, one.name, is_certain=False) for one in records]


async def _same_label(
    sources: RepairSources, index: InputIndex, keys: _Keys, subject: Subject, first: View
) -> NewerInputs:
    """Find the newest input with the trigger's key or the business keys of a single message."""
    former = await sources.former_profile(subject.owner, first["version"]) or subject.case.profile
    newer = (
        one
        for label in _labels(first)
        # The process's own concurrency key may be that of a customer, or of all inputs.
        if not (former.is_ordered and label == first["concurrency_key"])
        if (one := index.with_label(label, _input_of(first).age))
    )
    if (newest := max(newer, default=None)) is None or first["input_size_bytes"] > INPUT_BYTES_MAX:
        return NewerInputs()
    documents = payload.decode_documents(await sources.input(first["id"]) or b"[]")
    if len(documents) != 1 or is_batch(documents[0]):
        return NewerInputs()
    key = documents[0].properties.get(TRIGGER_PROPERTY, {}).get("key")
    names = first["track"] or ({} if key is None else {"key": key})
    return NewerInputs(
        same_label=await index.records_of(keys, subject.case.profile, newest),
        label=" ".join(f"{name} {value}" for name, value in names.items()),
    )


class _OwedRecords:
    """Decides which records of a whole input a plan would send."""

    def __init__(
        self,
        state: ClusterState,
        subject: Subject,
        plan: Plan,
        own: InputRecords,
        family: Family,
    ) -> None:
        self._state, self._subject, self._plan, self._family = state, subject, plan, family
        self._skipped = set(plan.skipped)
        documents = payload.decode_documents(subject.content or b"[]")
        self._only = documents[0].id if len(documents) == 1 and not is_batch(documents[0]) else ""
        self._part = self._only if subject.case.letter or subject.case.is_part else ""
        self._held = [one for one in own.records if self._is_held(one.document)]

    def __call__(self, record: KeyedRecord) -> bool:
        if f"{record.step} {record.document}" in self._skipped:
            return False
        # Another version may number the documents differently, so that none is recognised.
        if self._held and not self._is_held(record.document):
            return False
        environment = self._subject.owner[0]
        row = Record.find(self._state, environment, bytes.fromhex(record.key), "").row
        if not row.HasField("last") or row.last.is_uncertain or self._plan.repeats_records:
            return True
        sender = part_ids.parent_of(row.last.execution) or row.last.execution
        is_own = sender == self._family.origin or sender in self._family.attempts
        return not is_own and newer_inputs.has_later_keyless_write(self._subject.case, record.step)

    def locate(self, write: Outdated) -> Outdated:
        """Name no document if the outdated one is the only one."""
        if self._only and {one.document for one in self._held} == {self._only}:
            return write._replace(document="")
        return write._replace(document=None) if write.document and not self._held else write

    def _is_held(self, document: str) -> bool:
        part = self._part
        return not part or f"{document}.".startswith(f"{part}.") or part.startswith(f"{document}.")


def _has_own_input(view: View) -> bool:
    return bool(view["durability"] == "durable" and view["origin"] == view["id"])


def _has_keys(profile: RepairProfile) -> bool:
    return any(one.has_once_per for one in profile.steps.values())


def _input_of(view: View) -> _Input:
    age = (view["accepted_at_ms"], view.get("serial", 0))
    has_record_key = bool(_RECORD_KEY.fullmatch(view["concurrency_key"]))
    return _Input(age, view["id"], view["input_size_bytes"], view["runs_alone"], has_record_key)


def _labels(view: View) -> list[Hashable]:
    labels: list[Hashable] = [frozenset(view["track"].items())] if view["track"] else []
    key = view["concurrency_key"]
    return [*labels, key] if _RECORD_KEY.fullmatch(key) else labels


def _batches(inputs: Sequence[_Input]) -> Iterator[list[_Input]]:
    batch, size_bytes = list[_Input](), 0
    for one in inputs:
        if batch and (len(batch) >= _AT_ONCE or size_bytes + one.size_bytes > INPUT_BYTES_MAX):
            yield batch
            batch, size_bytes = [], 0
        batch.append(one)
        size_bytes += one.size_bytes
    if batch:
        yield batch


def _values_digest(content: bytes) -> str:
    values = [replace(one, properties={}) for one in payload.decode_documents(content or b"[]")]
    encoded = payload.canonical_documents([replace(one, id=values[0].id) for one in values])
    return hashlib.blake2b(encoded, digest_size=16).hexdigest()
