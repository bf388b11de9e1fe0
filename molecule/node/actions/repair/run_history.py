"""Read from the history what the other runs of a process mean for a failed one."""

import hashlib
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

import orjson

from molecule.cluster.lifecycle import execution_json
from molecule.cluster.rules.executions import repairs
from molecule.cluster.rules.scheduling import run_queues
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.model.codec import payload
from molecule.model.document import Stored
from molecule.model.naming import part_ids
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.model.runtime.versions.source_profile import SourceProfile
from molecule.node.actions.repair.sources import Owner, RepairSources, owner_of
from molecule.node.operation_handlers import View
from molecule.repair import shared_source
from molecule.repair.facts import Case
from molecule.repair.families import Family
from molecule.repair.other_runs import OtherRuns, Sent, has_performed, sent_by
from molecule.repair.past_effects import PastEffects
from molecule.storage.row_types import HistoryQuery
from molecule.support.sized_cache import SizedCache

RUNS_MAX: Final = 20_000
_RESUBMITTED_WITHIN: Final = 20
"""How many of the latest runs are compared if each input selects rows of its own."""
_PAGE_SIZE: Final = 50
_PASTS_MAX: Final = 8
_INPUT_BYTES_MAX: Final = 256 * 1024
_Keys = tuple[tuple[str, str], ...]


class Run(NamedTuple):
    """The facts about one execution, which no longer change once it has finished."""

    values: bytes
    """A digest of its input's values."""
    job: bytes
    """The same, with what it reads of its trigger."""
    rows: tuple[str, ...]
    """The digests of all its reads, or none if one is unknown."""
    sent: Sent
    has_created: bool
    has_read: bool
    ran_to_end: bool


@dataclass(slots=True)
class _Listing:
    views: list[View] = field(default_factory=list)
    cursor: str | None = ""


@dataclass(slots=True)
class _OtherOrigins:
    """The finished executions of a process, without the many redrives of one origin."""

    origin: str
    listing: _Listing
    to_ms: int
    """The cluster time up to which the listing is complete."""


@dataclass(slots=True)
class HistoryCache:
    """The facts that the rounds of one bulk action share. All rounds share `runs`."""

    runs: dict[str, Run]
    pasts: SizedCache[str, PastEffects] = field(
        default_factory=lambda: SizedCache(_PASTS_MAX, count_max=_PASTS_MAX)
    )
    """Of executions with dead letters, whose timelines are long and are needed for each."""
    others: _OtherOrigins | None = None


class RunHistory:
    """Serves one round of planning."""

    def __init__(
        self,
        sources: RepairSources,
        family: Callable[[str], Awaitable[Family]],
        cache: HistoryCache,
    ) -> None:
        self._sources, self._family, self._cache, self._runs = sources, family, cache, cache.runs
        self._listings: dict[tuple[Owner, _Keys, str], _Listing] = {}
        self._live: dict[Owner, list[View]] = {}
        self.planned: list[View] = []
        """The executions whose repairs the earlier plans of this round will start."""

    async def find(self, case: Case, view: View) -> OtherRuns:
        """Return what the other runs have done since, or have left unfinished."""
        result = OtherRuns()
        if (source := case.profile.source) is not None:
            result = await self._of_source(case, view, source)
        if any(one.decided_by for one in case.profile.steps.values()):
            result = await self._with_creates(case, view, result)
        return result

    async def past(self, view: View) -> PastEffects:
        """Return the effects of an execution. The caller must not change them."""
        if (past := self._cache.pasts.get(view["id"])) is None:
            past = await self._sources.past(view)
            if view["state"] in TERMINAL and view["dead_letters"] > 1:
                self._cache.pasts.put(view["id"], past, 1)
        return past

    async def _of_source(self, case: Case, view: View, source: SourceProfile) -> OtherRuns:
        is_offered, reader = shared_source.comes_again(case), await self._reader(view)
        own = await self._run(reader)
        result = OtherRuns(own=await self._sent(view), job=own.job)
        if not (is_offered or source.unrepeatable):
            return result
        sent: dict[str, str] = {}
        unmarked: dict[str, str] = {}
        result = replace(result, sent_since=sent, unmarked=unmarked)
        left = RUNS_MAX if source.is_polled else _RESUBMITTED_WITHIN
        async for other in self._others(view):
            if (left := left - 1) < 0:
                return replace(result, is_complete=not source.is_polled)
            first = await self._reader(other)
            read, name = await self._run(first), other["id"]
            is_rival = read.job == own.job or (source.is_worklist and read.values == own.values)
            if not (is_rival or source.is_shared):
                continue
            is_later = read.job == own.job and _follows(first, view) and not other["begins_at"]
            if other["state"] not in TERMINAL or any(other is one for one in self.planned):
                if is_later and other["state"] not in TERMINAL:
                    result = replace(result, later_read=name)
                result = replace(result, running=name)
                continue
            run, is_since = await self._run(other), _has_ended_since(other, reader)
            sent.update((path, name) for path in run.sent.sent.difference(sent) if is_since)
            is_whole = read.has_read and run.ran_to_end and not other["begins_at"]
            is_same = bool(own.rows) and read.rows == own.rows
            if is_later and read.has_read and not is_same:
                result = replace(result, has_moved_on=True)
            if is_later and is_whole and is_offered:
                result = replace(result, finished_read=result.finished_read or name)
                result = replace(result, same_read=name) if is_same else result
            # The latest run may have found nothing, because an earlier one had sent the rows.
            if result.finished_read and sent.keys() >= set(source.unrepeatable):
                break
            if not result.finished_read and await self._is_open(other, source):
                owing = await self._sent(other)
                unmarked.update((path, name) for path in owing.unmarked)
                is_heir = owing.sent or first["id"] != first["origin"]
                has_failed_later = is_later and other["state"] == ExecutionState.FAILED
                if has_failed_later and is_heir:
                    result = replace(result, later_read=result.later_read or name)
                if has_failed_later and is_same:
                    result = replace(result, same_failure=result.same_failure or name)
            # A complete run has dealt with whatever the runs before it had left.
            if (is_whole and not is_since) or (sent and not is_offered and is_whole):
                break
        return result

    async def _with_creates(self, case: Case, view: View, result: OtherRuns) -> OtherRuns:
        is_single = max(case.past.received.values(), default=0) <= 1 and not case.profile.source
        keys = tuple(view["track"].items()) if is_single else ()
        for other in self._unfinished(owner_of(view)):
            is_repair = other["state"] in TERMINAL or other["id"] != other["origin"]
            if is_repair and other["track"].items() >= set(keys):
                return replace(result, creating=other["id"])
        origin, left = await self._sources.view(view["origin"]) or view, RUNS_MAX
        async for other in self._finished(owner_of(view), keys):
            if other["changed_at_ms"] < origin["accepted_at_ms"]:
                break
            is_own = other["origin"] == view["origin"] and not other["begins_at"]
            if (left := left - 1) < 0 or (not is_own and (await self._run(other)).has_created):
                result = replace(result, created_since=other["id"])
                if left < 0 or _position(await self._origin(other)) > _position(origin):
                    return replace(result, created_newer=other["id"])
        return result

    async def _others(self, view: View) -> AsyncIterator[View]:
        """Yield the executions of other origins: the unfinished ones, then the latest first."""
        # One that finishes in between is then in the history as well.
        for other in list(self._unfinished(owner_of(view))):
            if other["origin"] != view["origin"]:
                yield other
        is_large = len((await self._family(view["origin"])).attempts) > _PAGE_SIZE
        async for other in self._finished(owner_of(view), (), view["origin"] if is_large else ""):
            if other["origin"] != view["origin"]:
                yield other

    def _unfinished(self, owner: Owner) -> Iterator[View]:
        if owner not in self._live:
            state = self._sources.state()
            self._live[owner] = [
                execution_json.execution_view(state, one)
                for one in state.executions.values()
                if (one.environment, one.process) == owner and not part_ids.parent_of(one.id)
                # The repair of a dead letter runs before the executions that it has kept waiting.
                if one.attempts or one.origin or run_queues.key_of(one) not in state.key_holds
            ]
        yield from (one for one in self.planned if owner_of(one) == owner)
        yield from self._live[owner]

    async def _finished(self, owner: Owner, keys: _Keys, without: str = "") -> AsyncIterator[View]:
        """Yield the finished executions, the latest first, except those of the origin `without`."""
        query, name = (
            HistoryQuery(owner[1], environment=owner[0], track=keys),
            (owner, keys, without),
        )
        if name not in self._listings:
            self._listings[name] = await self._continued(query, without) if without else _Listing()
        listing, at = self._listings[name], 0
        while at < len(listing.views) or listing.cursor is not None:
            if at < len(listing.views):
                yield listing.views[at]
                at += 1
            else:
                await self._extend(listing, query, without)

    async def _continued(self, query: HistoryQuery, without: str) -> _Listing:
        """Return the listing of an earlier round, with the executions that have ended since."""
        earlier, now_ms, listing = self._cache.others, self._sources.state().time_ms, _Listing()
        if earlier is not None and earlier.origin == without:
            while listing.cursor is not None:
                await self._extend(listing, replace(query, ended_from_ms=earlier.to_ms), without)
            new = {one["id"] for one in listing.views}
            listing.views += (one for one in earlier.listing.views if one["id"] not in new)
            listing.cursor = earlier.listing.cursor
        self._cache.others = _OtherOrigins(without, listing, now_ms)
        return listing

    async def _extend(self, listing: _Listing, query: HistoryQuery, without: str) -> None:
        limit = min(_PAGE_SIZE, self._sources.page_size)
        page = await self._sources.store.history(query, cursor=listing.cursor or "", limit=limit)
        views = (orjson.loads(row.body) for row in page.rows)
        listing.views += (
            x for x in views if x["durability"] == "durable" and x["origin"] != without
        )
        listing.cursor = page.cursor or None

    async def _origin(self, view: View) -> View:
        is_first = view["id"] == view["origin"]
        return view if is_first else await self._sources.view(view["origin"]) or view

    async def _reader(self, view: View) -> View:
        """Return the attempt that has read the rows of an execution."""
        if view["id"] == view["origin"]:
            return view
        family = await self._family(view["origin"])
        if view["id"] not in family.attempts:
            return await self._origin(view)
        return await self._sources.view(family.reader_of(view["id"])) or view

    async def _is_open(self, view: View, source: SourceProfile) -> bool:
        if view["state"] != ExecutionState.COMPLETED:
            return not repairs.is_closed(self._sources.state(), view["id"])
        may_lack_mark = bool(source.mark and view["dead_letters"])
        return may_lack_mark and await self._sources.has_open_letters(view["id"])

    async def _sent(self, view: View) -> Sent:
        """Return what an execution and the earlier attempts at its whole input have sent."""
        result = (await self._run(view)).sent
        if view["id"] != view["origin"]:
            for name in (await self._family(view["origin"])).chains[view["origin"]]:
                if (attempt := await self._sources.view(name)) is not None:
                    result = result.union((await self._run(attempt)).sent)
        return result

    async def _run(self, view: View) -> Run:
        if (run := self._runs.get(view["id"])) is None:
            run = await self._read(view)
            if len(self._runs) > RUNS_MAX:
                self._runs.clear()
            if view["state"] in TERMINAL:
                self._runs[view["id"]] = run
        return run

    async def _read(self, view: View) -> Run:
        sources, owner = self._sources, owner_of(view)
        profile = await sources.former_profile(owner, view["version"])
        profile = profile or await sources.profile(owner, sources.active_version(owner).id)
        past, source = await sources.past(view), profile.source
        values = job = view["id"].encode()
        is_small = source is not None and view["input_size_bytes"] <= _INPUT_BYTES_MAX
        if source and is_small and (content := await sources.input(view["id"])) is not None:
            values, job = _digests(content, uses_trigger=source.uses_trigger)
        creates = (one.path for one in profile.steps.values() if one.decided_by)
        rows = tuple(past.read_digests.get(path, "") for path in profile.reads)
        return Run(
            values,
            job,
            rows if all(rows) else (),
            sent_by(profile, past),
            has_created=any(has_performed(profile, past, path) for path in creates),
            has_read=source is not None and source.step in past.received,
            ran_to_end=not (view.get("caught_errors") or view.get("skipped"))
            and await sources.ran_to_end(view),
        )


def _digests(content: bytes, *, uses_trigger: bool) -> tuple[bytes, bytes]:
    documents = payload.decode_documents(content or b"[]")
    if any(isinstance(one.value, Stored) for one in documents):
        return (hashlib.sha256(content).digest(),) * 2
    values = repr([one.value for one in documents if one.value not in (None, {})])
    trigger = (
        repr([one.properties.get(TRIGGER_PROPERTY) for one in documents]) if uses_trigger else ""
    )
    return (
        hashlib.sha256(values.encode()).digest(),
        hashlib.sha256((values + trigger).encode()).digest(),
    )


def _position(view: View) -> tuple[int, int]:
    return view["accepted_at_ms"], view.get("serial", 0)


def _follows(other: View, failed: View) -> bool:
    """Return whether a run starts only after a failure has released its rows."""
    is_after = not other["started_at_ms"] or other["started_at_ms"] >= failed["changed_at_ms"]
    return is_after and _position(other) > _position(failed)


def _has_ended_since(other: View, reader: View) -> bool:
    """Return whether a run may have written after `reader` had started."""
    # The next run in turn may start in the same millisecond.
    started_ms = reader["started_at_ms"] or reader["accepted_at_ms"]
    return (other["changed_at_ms"], _position(other)) > (started_ms, _position(reader))
