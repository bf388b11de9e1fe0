"""Gather a `Case` for the planner from the history of an execution or a dead letter."""

from collections import defaultdict
from dataclasses import dataclass, replace
from typing import Final, Protocol, TypeVar

from molecule.cluster.lifecycle import dedup_window
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import key_sets
from molecule.cluster.rules.executions import imported_executions
from molecule.cluster.state.cluster_state import Version
from molecule.migrations import bulk_refusals
from molecule.model.effect import PARTLY_CREATED, Effect
from molecule.model.records.write_claims import OUTDATED
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.model.runtime.versions.repair_profile import RepairProfile
from molecule.node.actions.repair import inputs, newer_work
from molecule.node.actions.repair.neighbours import Neighbour, Neighbours
from molecule.node.actions.repair.run_history import HistoryCache, RunHistory
from molecule.node.actions.repair.sources import Owner, RepairSources, letter_of, owner_of
from molecule.node.operation_handlers import View
from molecule.repair import reruns
from molecule.repair.facts import Case, DeadLetter, NewerWork, SavedPosition
from molecule.repair.families import Family
from molecule.repair.other_runs import has_performed
from molecule.repair.past_effects import PastEffects
from molecule.storage.row_types import DeadLetterRow
from molecule.wire.v1 import commands_pb2 as c

_BAD_DATA_CODES: Final = ("data", "bad_record")
_ATTEMPTS_MAX: Final = 1_000
"""The timelines of further attempts are not read, so their effects count as unknown."""
_SAFE_SHARE_OF_WINDOW: Final = 0.9
"""The rest of a key's lifetime is left for the repair to start."""
Index = TypeVar("Index", bound=Neighbours)


class Indexes(Protocol):
    """Returns the shared index of one kind for a process."""

    def __call__(self, kind: type[Index], owner: Owner) -> Index: ...


@dataclass(frozen=True, slots=True)
class Subject:
    """A case, with the stored data from which its repair is built."""

    case: Case
    owner: Owner
    version: Version
    content: bytes
    view: View | None
    """The execution; None for a record that a trigger has set aside."""
    neighbour: Neighbour | None = None
    point: c.ResumePoint | None = None
    letter: DeadLetterRow | None = None


def _partly_refused(case: Case, path: str, code: str, error: str) -> str:
    """Return the step if the target may have a part of its request, and no intent shows that."""
    if code == PARTLY_CREATED:
        return path
    step = (case.former_profile or case.profile).steps.get(path)
    if step is None or step.effect is not Effect.ONCE:
        return ""
    return path if bulk_refusals.may_be_partial(code, error, joins_rows=step.joins_rows) else ""


class CaseReader:
    """Reads cases for one round of planning, whose commands all name `seen_index`."""

    def __init__(
        self,
        sources: RepairSources,
        neighbours: Indexes | None,
        cache: HistoryCache,
    ) -> None:
        self._sources, self._neighbours = sources, neighbours
        self.seen_index = sources.state().index
        self.planned: defaultdict[Owner, list[Neighbour]] = defaultdict(list)
        """The executions that the earlier plans of this round will start."""
        self.history = RunHistory(sources, self.family, cache)
        self._families: dict[str, Family] = {}
        self._pasts: dict[str, tuple[View | None, PastEffects]] = {}

    async def family(self, origin: str) -> Family:
        """Return the executions with this origin."""
        if origin not in self._families:
            self._families[origin] = await self._sources.reads.executions.retries.family(origin)
        return self._families[origin]

    def index(self, kind: type[Index], owner: Owner) -> Index | None:
        """Return a shared index, unless this round does not look for newer data."""
        return self._neighbours(kind, owner) if self._neighbours else None

    async def of_execution(self, view: View, version: Version, content: bytes | None) -> Subject:
        """Return the case of a finished execution, given its possibly edited input."""
        sources, name = self._sources, view["id"]
        family = await self.family(view["origin"])
        attempts, point = family.within(name), await sources.resume_point(view)
        case = await self._common(view, version, attempts)
        views = [self._pasts[each][0] for each in attempts[:_ATTEMPTS_MAX]]
        record = sources.state().repairs.get(name)
        if later := family.later(name):
            case = replace(case, taken_over_by=later[-1])
        elif record and record.successor and view["state"] != ExecutionState.COMPLETED:
            # A run that has only read the source again leaves the stored rows to the operator.
            is_reread = record.successor not in family.attempts and case.others.finished_read
            case = case if is_reread else replace(case, taken_over_by=record.successor)
        own, newer = await self._compare(view, version, case.profile)
        case = replace(
            case,
            is_closed=record is not None and record.is_closed,
            begins_at=view["begins_at"],
            row_place=await self._row_place(case, view, view["begins_at"], content or b""),
            has_old_mapping=case.has_other_version and await self._has_old_mapping(case, view),
            position=self._position(view, point),
            input_problem=self._input_problem(view, version, case.profile, content),
            is_input_erased=bool(view.get("input_erased")),
            has_reads=key_sets.has_all_reads(sources.state(), view["origin"]),
            has_letters=any(one and one["dead_letters"] for one in views),
            unfinished=next((v["id"] for v in views if v and v["state"] not in TERMINAL), ""),
            newer=newer,
        )
        return Subject(case, owner_of(view), version, content or b"", view, own, point)

    async def of_letter(
        self, row: DeadLetterRow, view: View | None, version: Version, content: bytes
    ) -> Subject:
        """Return the case of a dead letter, given its possibly edited document."""
        owner, letter = (row.environment, row.process), letter_of(row)
        if view is None:
            profile = await self._sources.profile(owner, version.id)
            own, newer = await self._compare(row, version, profile)
            case = Case(
                execution="",
                origin="",
                state=ExecutionState.COMPLETED,
                profile=profile,
                former_profile=None,
                letter=letter,
                newer=newer,
            )
            return Subject(case, owner, version, content, None, own, letter=row)
        family = await self.family(view["origin"])
        case = await self._common(view, version, [*family.chains[family.origin], view["id"]])
        taken_over_by = await self._rerun_after(case, family)
        record = self._sources.state().repairs.get(family.origin)
        is_purged = record is not None and record.attempts > len(family.attempts)
        steps = (case.former_profile or case.profile).steps
        held = steps.get(letter.stood_at)
        passed = [path for path, one in steps.items() if held and one.index <= held.index]
        counts = [case.past.received[path] for path in passed]
        own, newer = await self._compare(view, version, case.profile)
        case = replace(
            case,
            letter=letter,
            row_place=await self._row_place(case, view, letter.stood_at, content),
            refused_write=row.error if row.error_code == OUTDATED else "",
            partly_refused=_partly_refused(case, letter.failed_at, row.error_code, row.error),
            taken_over_by=taken_over_by,
            has_unclear_rerun=bool(record and is_purged and record.rerun_index > row.log_index)
            or await self._may_have_met_again(case, family),
            is_alone=max(counts, default=0) == 1 == view["dead_letters"]
            and case.past.is_complete
            and not letter.is_unreadable,
            newer=newer,
        )
        return Subject(case, owner, version, content, view, own, letter=row)

    async def of_run(self, view: View, letter: DeadLetter | None) -> Case:
        """Return as much of a case as relates it to the other runs of its source."""
        family, version = (
            await self.family(view["origin"]),
            self._sources.active_version(owner_of(view)),
        )
        case = await self._common(view, version, [*family.chains[family.origin], view["id"]])
        return replace(case, letter=letter)

    async def _common(self, view: View, version: Version, attempts: list[str]) -> Case:
        sources, owner = self._sources, owner_of(view)
        family, past = await self.family(view["origin"]), PastEffects()
        for name in attempts[:_ATTEMPTS_MAX]:
            past.merge((await self._past(name))[1])
        record = sources.state().repairs.get(family.origin)
        is_purged = record is not None and record.attempts > len(family.attempts)
        past.is_complete &= len(attempts) <= _ATTEMPTS_MAX and not is_purged
        case = Case(
            execution=view["id"],
            origin=family.origin,
            state=view["state"],
            profile=await sources.profile(owner, version.id),
            former_profile=await sources.former_profile(owner, view["version"]),
            version="" if view["version"] == version.id else view["version"],
            has_other_version=any(
                (one := self._pasts[name][0]) is None or one["version"] != version.id
                for name in attempts[:_ATTEMPTS_MAX]
            ),
            is_part=family.is_part(view["id"]),
            is_resumed=bool(view.get("resumed_at")),
            refused_write=view["error"] if view["error_code"] == OUTDATED else "",
            has_bad_data=view["error_code"] in _BAD_DATA_CODES,
            lacks_rows=view["error_code"] == "incomplete",
            has_changed_source=view["error_code"] == "source_changed",
            ran_to_end=await sources.ran_to_end(view),
            has_completed=await self._any_completed(family.chains[family.origin]),
            skipped=tuple(view.get("skipped", ())),
            is_verified=imported_executions.may_have_duplicate(sources.state(), view["origin"]),
            past=past,
        )
        case = replace(case, guarded=await self._guarded(case, attempts))
        step = _partly_refused(case, view["step"], view["error_code"], view["error"])
        case = replace(case, forgotten=await self._forgotten(case, view), partly_refused=step)
        case = replace(case, others=await self.history.find(case, view))
        if case.is_part:
            return replace(
                case,
                taken_over_by=await self._rerun_after(case, family),
                has_unclear_rerun=await self._may_have_met_again(case, family),
            )
        return case

    async def _has_old_mapping(self, case: Case, view: View) -> bool:
        if (first := case.profile.steps.get(view["begins_at"])) is None:
            return False
        for name in (await self.family(case.origin)).producers(case.execution):
            # Of a purged attempt, only the version of its redrive is still known.
            producer = await self._sources.view(name) or view
            former = await self._sources.former_profile(owner_of(view), producer["version"])
            step = former.steps.get(first.path) if former else None
            if step is None or step.mapping != first.mapping:
                return True
        return False

    async def _row_place(self, case: Case, view: View, path: str, content: bytes) -> str | None:
        """Return the place of a failed document's row, unless this version reads other rows."""
        if not ((held := case.profile.steps.get(path)) and held.restarts_at):
            return None
        family = await self.family(case.origin)
        reader = await self._sources.view(family.reader_of(case.execution))
        former = reader and await self._sources.former_profile(owner_of(view), reader["version"])
        if not (former and (old := former.steps.get(path)) and old.restarts_at):
            return None
        # A mapping would take a column that the old query lacked for an empty value.
        if former.steps[old.restarts_at].mapping != case.profile.steps[held.restarts_at].mapping:
            return None
        is_row = not (old.is_mapped or family.is_part(case.execution))
        return old.row_place if is_row else inputs.row_place(content)

    async def _guarded(self, case: Case, attempts: list[str]) -> frozenset[str]:
        """Return the steps whose earlier requests all had the key that the repair would check."""
        guarded = {one.path for one in case.profile.steps.values() if one.once_key}
        if not guarded or len(attempts) > _ATTEMPTS_MAX:
            return frozenset()
        for view, past in (self._pasts[name] for name in attempts):
            former = view and await self._sources.former_profile(owner_of(view), view["version"])
            if not (view and former):
                return frozenset()
            age_ms = self._sources.state().time_ms - view["accepted_at_ms"]
            # A `dispatch` has no intent that could show its key on the timeline.
            is_new = replay_table.has_logged_writes(self._sources.state(), view["accepted_at_ms"])
            may_be_lost = view.get("assume") or view.get("error_code") == "imported"
            keeps_keys = is_new and not may_be_lost
            guarded -= {
                path
                for path, one in former.steps.items()
                if path in guarded and has_performed(former, past, path)
                if one.once_key != case.profile.steps[path].once_key
                or age_ms >= one.once_for_ms
                or not (path in past.keyed if one.effect is Effect.ONCE else keeps_keys)
            }
        return frozenset(guarded)

    async def _forgotten(self, case: Case, view: View) -> tuple[str, ...]:
        """Return the steps whose executions a rerun would start again, with a second effect."""
        steps = [x for x in case.profile.steps.values() if x.starts_process is not None]
        if not (
            steps := [
                x for x in steps if x.path not in case.guarded and case.past.may_have_run(x.path)
            ]
        ):
            return ()
        state, environment = self._sources.state(), view["environment"]
        first = await self._sources.view(view["origin"])
        age_ms = state.time_ms - (first["accepted_at_ms"] if first else 0)
        forgotten: dict[str, None] = {}
        for (where, process), deployment in list(state.deployments.items()):
            paths = [one.path for one in steps if one.starts_process in ("", process)]
            version = state.versions.get((process, deployment.version))
            if where != environment or not paths or version is None:
                continue
            if age_ms > dedup_window.window_ms(state, version) * _SAFE_SHARE_OF_WINDOW:
                profile = await self._sources.former_profile((where, process), version.id)
                forgotten |= dict.fromkeys(paths if not profile or profile.may_duplicate else ())
            if len(forgotten) == len(steps):
                break
        return tuple(forgotten)

    async def _rerun_after(self, case: Case, family: Family) -> str | None:
        """Return a later rerun that has met the documents of the case again."""
        for name in family.reruns_after(case.execution):
            chain = family.chain(name)
            has_completed = await self._any_completed(chain[: chain.index(name)])
            if family.is_part(name) or reruns.covers_parts(
                replace(case, has_completed=has_completed)
            ):
                return name
            if reruns.has_passed_whole_input(case, (await self._past(name))[1]):
                return name
        return None

    async def _may_have_met_again(self, case: Case, family: Family) -> bool:
        """Return whether a later rerun may have sent, or may still send, the case's documents."""
        for name in family.reruns_after(case.execution):
            view, past = await self._past(name)
            if view is None or view["state"] != ExecutionState.COMPLETED or view["dead_letters"]:
                return True
            steps = case.profile.steps.values()
            if past.once or any(one.appends_list and past.received[one.path] for one in steps):
                return True
        return False

    async def _any_completed(self, names: list[str]) -> bool:
        for name in names:
            view, past = await self._past(name)
            if view is None or view["state"] == ExecutionState.COMPLETED or past.has_saved_progress:
                return True
            # Variables are saved one commit before the end, and with them a bookmark.
            if past.has_saved_variables and view["dead_letters"] and await self._has_bookmark(view):
                return True
        return False

    async def _has_bookmark(self, view: View) -> bool:
        profile = await self._sources.former_profile(owner_of(view), view["version"])
        return profile is None or profile.has_bookmark

    async def _past(self, name: str) -> tuple[View | None, PastEffects]:
        if name not in self._pasts:
            view = await self._sources.view(name)
            past = await self.history.past(view) if view else PastEffects(is_complete=False)
            self._pasts[name] = (view, past)
        return self._pasts[name]

    async def _compare(
        self,
        item: View | DeadLetterRow,
        version: Version,
        profile: RepairProfile,
    ) -> tuple[Neighbour | None, NewerWork]:
        ordered = [one for one in profile.steps.values() if one.depends_on_order]
        if self._neighbours is None:
            return None, NewerWork()
        owner = (
            (item.environment, item.process) if isinstance(item, DeadLetterRow) else owner_of(item)
        )
        index = self._neighbours(Neighbours, owner)
        if isinstance(item, DeadLetterRow):
            own = await index.describe_set_aside(item)
        else:
            own = replace(await index.describe(item), is_repair=True)
        own.data_age = await index.data_age(item)
        if not (ordered or profile.passes_reserved_rows):
            return own, NewerWork()
        if own.age[0] > 0 and not replay_table.has_logged_writes(self._sources.state(), own.age[0]):
            await index.load(own.age[0], self.seen_index)
            return own, newer_work.without_log(index, own, self.planned[owner], profile)
        ran = version.id if isinstance(item, DeadLetterRow) else item["version"]
        former = await self._sources.former_profile(owner, ran) or profile
        return own, await self._beyond_log(index, owner, own, profile, former)

    async def _beyond_log(
        self,
        index: Neighbours,
        owner: Owner,
        own: Neighbour,
        profile: RepairProfile,
        former: RepairProfile,
    ) -> NewerWork:
        """Read the history only for the writes that the write log cannot check."""
        ordered = [one for one in profile.steps.values() if one.depends_on_order]
        keyed = [one for one in ordered if one.logged_key]
        rekeyed = [one for one in keyed if one.logged_key not in former.logged_keys]
        has_gap = newer_work.has_gap(self._sources.state(), owner, own)
        is_logged = keyed == ordered and not (rekeyed or profile.passes_reserved_rows)
        if is_logged and not has_gap:
            return NewerWork()
        await index.load(own.age[0], self.seen_index)
        newer = newer_work.find(index, own, self.planned[owner], is_logged=is_logged)
        rivals = {x.path: newer_work.under_other_keys(index, own, profile, x) for x in rekeyed}
        unchecked = {path: other for path, (other, _) in rivals.items()}
        unchecked |= {one.path: newer.related for one in keyed if has_gap}
        removals = {one.path: newer_work.removal(index, own, one) for one in keyed}
        unchecked |= {path: other for path, other in removals.items() if other}
        unlisted = frozenset(path for path, (_, has_sibling) in rivals.items() if has_sibling)
        return replace(
            newer, unchecked=unchecked, unlisted_rows=unlisted, message_keys=own.message_keys
        )

    def _position(self, view: View, point: c.ResumePoint | None) -> SavedPosition:
        if view["state"] != ExecutionState.FAILED:
            return SavedPosition(f"it is {view['state']}, so it has no failed step")
        if not self._sources.has_documents(view, point):
            return SavedPosition("its documents were purged")
        if point is None:
            return SavedPosition("it ended without saving its documents, as after a timeout")
        return SavedPosition(point.refusal, point.step, point.outline)

    def _input_problem(
        self, view: View, version: Version, profile: RepairProfile, content: bytes | None
    ) -> str:
        if view["durability"] != "durable":
            return "a volatile execution stores no documents"
        if content is None:
            return "its documents were purged"
        # A volatile run would leave no record of the repair.
        if version.durability != "durable" and any(one.kind for one in profile.steps.values()):
            return f"process {version.process} is now {version.durability}"
        return ""
