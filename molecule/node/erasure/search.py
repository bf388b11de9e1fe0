"""Find a person's data: executions that are theirs as a whole, and their records in all else.

Invariant: the executions that share an origin are all erasable, or none is. A retry's history is
the evidence that stops an earlier attempt from being resumed, which would repeat its effects.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Iterable
from typing import Final

from molecule.cluster.handlers.data import erasure_commands
from molecule.model.errors import InvalidInput
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId, LetterId
from molecule.node.erasure import coverage, design_data, shared_data
from molecule.node.erasure.dead_letters import DeadLetterSearch
from molecule.node.erasure.execution_payloads import INPUT
from molecule.node.erasure.findings import Finding, Kind, Obstacle, policy_obstacle
from molecule.node.erasure.forwarded_items import ForwardedItems
from molecule.node.erasure.lineage import Lineage, Member
from molecule.node.erasure.scan_progress import ScanProgress
from molecule.node.erasure.shared_data import paced
from molecule.node.erasure.shared_executions import Family, SharedExecutions
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import Subject
from molecule.wire.v1 import commands_pb2 as c

EXECUTIONS_MAX: Final = 20_000


class Search:
    """The search for one subject. It remembers executions, whose links an erasure may remove."""

    def __init__(
        self,
        sources: Sources,
        subject: Subject,
        *,
        scan_s: float | None = None,
        progress: ScanProgress | None = None,
    ) -> None:
        self.subject = subject
        self._requested = {part_ids.parent_of(name) or name for name in subject.executions}
        self.known = set(self._requested)
        """The ids of the person's top-level executions, including those that are gone."""
        self.shared: set[str] = set()
        """The ids of the executions that have or had the person's records among other data."""
        self.related: set[str] = set()
        """The ids of other executions that handled the person's data."""
        self.coverage = coverage.Coverage(sources, subject, scan_s, progress or ScanProgress())
        self.index = 0
        """The log index that the last run reflects."""
        self._sources, self._queries = sources, sources.store.erasure
        self._lineage = Lineage(sources, subject.environment)
        self._letters = DeadLetterSearch(sources, subject)
        self._contents = SharedExecutions(sources, subject)
        self._has_key = bool(subject.key_value or subject.journal_digest)
        self._keyed: set[str] = set()
        """The executions whose first document has the key."""
        self._families: dict[str, Family] = {}
        """By origin, the executions that this run searches by record."""
        self._items = ForwardedItems(sources, subject)
        self._dispatched: set[str] = set()
        """The executions that were dispatched with one of the person's records."""
        self._consumers: set[str] = set()
        """The executions whose whole input is the person's queue items or collected documents."""
        self._searched_again = set(self.coverage.progress.matches)
        self._examined: set[str] = set()

    async def run(self) -> list[Finding]:
        """Return all data of the subject that is stored now."""
        is_first, self._keyed, self._families, self._examined = not self.index, set(), {}, set()
        # An execution that finishes during the first scan is in the history after the flush.
        unfinished = await self._scan_unfinished()
        self.index = self._sources.state().index
        await self._sources.until_flushed()
        if is_first:
            await self._lineage.read_unlinked()
        indexed = await self._indexed() if self._has_key else set()
        for name in sorted(indexed | self.shared):
            await self._examine(name)
        members = await self._members()
        if self.subject.key_value and is_first:
            async for name in self.coverage.unindexed(unfinished):
                await self._examine_other(name)
        for name in sorted(self._searched_again | self.related):
            await self._examine_other(name)
        if self._has_key:
            await self._follow_items()
        records = await self._records() if self._has_key else []
        if self.known - {member.id for member in members}:
            members = await self._members()
        executions = [each async for each in self._executions(members)]
        blocked = {each.id for each in executions if each.obstacle}
        findings = [*executions, *(each for each in records if each.execution not in self.known)]
        for name in sorted(self.known):
            letters = self._letters.of_execution(name, is_in_use=name in blocked)
            findings += [each async for each in letters]
        findings += [each async for each in self._related()]
        if self.subject.key_value:
            findings += await shared_data.search(self._sources, self.subject, self._items)
            findings += [each async for each in design_data.search(self._sources, self.subject)]
        if is_first:
            self._note_binary_content()
        self.coverage.progress.matches = self._searched_again | self.known | self.shared
        return findings

    async def _scan_unfinished(self) -> list[str]:
        subject, names = self.subject, list[str]()
        async for each in paced(self._sources.state().executions.values()):
            if each.environment != subject.environment:
                continue
            self._lineage.link(each.id, each.origin, each.actor)
            name = part_ids.parent_of(each.id) or each.id
            if each.accepted_at_ms > subject.until_ms:
                continue
            names.append(each.id)
            if (subject.key_name, subject.key_value) in each.track and subject.key_value:
                self._keyed.add(name)
            elif subject.is_quoted(each.idempotency_key, each.concurrency_key):
                self.related.add(name)
        return names

    async def _indexed(self) -> set[str]:
        """Return the executions that have the key in the history or in a record journal."""
        subject, state, limit = self.subject, self._sources.state(), EXECUTIONS_MAX + 1
        if subject.key_value:
            key = (subject.environment, subject.key_name, subject.key_value)
            self._keyed.update(await self._queries.with_key(*key, limit=limit))
        pairs = await self._sources.store.records.executions_with_key(subject.digest, limit=limit)
        if max(len(self._keyed), len(pairs)) > EXECUTIONS_MAX:
            raise InvalidInput(
                f"more than {EXECUTIONS_MAX:,} executions have this value of {subject.key_name}; "
                "use a key that identifies one person, or set a retention policy"
            )
        async for ended in paced(state.ended.values() if subject.is_distinctive else ()):
            if subject.key_value in ended.idempotency_key and not ended.is_erased:
                is_local = ended.environment == subject.environment
                if is_local and subject.is_mentioned(ended.idempotency_key):
                    self.related.add(part_ids.parent_of(ended.id) or ended.id)
        return self._keyed.union(name for name, _ in pairs)

    async def _examine_other(self, name: str) -> None:
        if self._has_key and (name := part_ids.parent_of(name) or name) not in self.known:
            await self._examine(name)

    async def _examine(self, name: str) -> None:
        """Decide whether an execution's family is the person's, or is searched by record."""
        member = None if name in self._examined else await self._lineage.member(name)
        if member is None or member.accepted_at_ms > self.subject.until_ms:
            return
        members = await self._lineage.family(member)
        self._examined.update(members)
        if not self._requested.isdisjoint(members):
            self.shared.difference_update(members)
            return
        family = await self._contents.read(members, self._keyed)
        await self._note_handovers(family)
        if await self._is_own(family, member.origin):
            self._families.pop(member.origin, None)
            self.known.update(members)
            self.shared.difference_update(members)
            return
        self._families[member.origin] = family
        if family.has_records or not self._keyed.isdisjoint(members):
            self.known.difference_update(members)
            self.shared.update(members)

    async def _note_handovers(self, family: Family) -> None:
        """Follow the records to other executions, which may have received them without the key."""
        for name, ids in family.ids.items():
            for link in ids.handovers:
                if child := link.get("execution"):
                    self._dispatched.add(child)
                    self.related.add(child)
                else:
                    await self._items.add_effect(name, link.get("effect_key", ""))

    async def _follow_items(self) -> None:
        """Add the executions that received only the person's items, along chains of any length."""
        followed: set[str] = set()
        while True:
            await self._members()
            for name in sorted(self.known - followed):
                followed.add(name)
                await self._items.add_execution(name)
            receivers = set(self._items.receivers)
            for name in sorted(receivers - self.known):
                member = await self._lineage.member(name)
                if member is None or member.accepted_at_ms > self.subject.until_ms:
                    continue
                self.related.add(name)
                if name not in self._consumers and await self._items.is_whole_input(name):
                    self._consumers.add(name)
                    self._examined.discard(name)
                await self._examine(name)
            if self.known <= followed and receivers == self._items.receivers:
                return

    async def _is_own(self, family: Family, origin: str) -> bool:
        members, first = family.members, family.rewrites.get(origin)
        # A redrive has the keys of its origin, whichever document it carries.
        is_keyed = (
            origin in self._dispatched
            or origin in self._consumers
            or any(
                one.id in self._keyed and (one.id == origin or not one.begins_at)
                for one in members.values()
            )
        )
        if not (is_keyed or (first and first.is_all_own)):
            return False
        if origin not in self._consumers and family.has_others():
            return False
        has_input = bool(family.ids or (first and INPUT in first.removals))
        others = [await self._letters.name_others(name, has_input=has_input) for name in members]
        return not any(others)

    async def _records(self) -> list[Finding]:
        """Find the person in the dead letters and executions that are not theirs as a whole."""
        families, state = self._families.values(), self._sources.state()
        ids = {name: each.ids for family in families for name, each in family.rewrites.items()}
        findings = [each async for each in self._letters.by_record(ids, self.known)]
        letters: defaultdict[str, list[Finding]] = defaultdict(list)
        async for each in paced(findings):
            letters[each.execution].append(each)
            if each.kind is Kind.DEAD_LETTER and each.obstacle is not Obstacle.MENTION:
                record = state.letters.get(LetterId(each.id))
                for name in filter(None, (each.execution, record.execution if record else "")):
                    self.related.add(name)
                    await self._examine_other(name)
        for family in families:
            own = (each for name in family.members for each in letters[name])
            if found := await self._contents.findings(family, own):
                self._searched_again.add(found[0].execution)
                findings += found
        return findings

    def _note_binary_content(self) -> None:
        for family in self._families.values():
            for name in (family.members.keys() & family.rewrites.keys()) - self.known:
                rewrite = family.rewrites[name]
                has_binary = any(each.has_binary for each in rewrite.removals.values())
                if has_binary and not rewrite.ids.is_indexed:
                    self.coverage.progress.binary[name] = family.members[name].process

    async def _members(self) -> list[Member]:
        """Return the known executions with their origins and successors, which become known."""
        members, pending = [], sorted(self.known)
        while pending:
            name = pending.pop()
            linked = await self._lineage.successors(name)
            if member := await self._lineage.member(name):
                members.append(member)
                linked.add(member.origin)
                if member.dispatcher:
                    self.related.add(part_ids.parent_of(member.dispatcher) or member.dispatcher)
            linked -= self.shared
            pending += linked - self.known
            self.known |= linked
        return members

    async def _executions(self, members: Iterable[Member]) -> AsyncIterator[Finding]:
        obstacles = {member: self._obstacle(member) async for member in paced(members)}
        blocked = {member.origin for member, obstacle in obstacles.items() if obstacle}
        for member, own_obstacle in obstacles.items():
            obstacle = own_obstacle or (Obstacle.IN_USE if member.origin in blocked else None)
            for name in (member.id, *await self._queries.parts(member.id)):
                command = c.EraseData(processes=[member.process])
                is_unfinished = obstacle is Obstacle.UNFINISHED
                (command.cancel if is_unfinished else command.executions).append(name)
                family = member.origin if name == member.id else ""
                yield Finding(
                    Kind.EXECUTION, name, member.process, obstacle, command, member.id, family
                )

    def _obstacle(self, member: Member) -> Obstacle | None:
        state = self._sources.state()
        if obstacle := policy_obstacle(state, self.subject, member.process, process=member.process):
            return obstacle
        if live := state.executions.get(ExecutionId(member.id)):
            can_cancel = erasure_commands.can_cancel(live)
            return Obstacle.UNFINISHED if can_cancel else Obstacle.EFFECTS_PENDING
        # The execution that dispatched this one may still read its result.
        if erasure_commands.is_in_use(state, member.id) or member.dispatcher in state.executions:
            return Obstacle.IN_USE
        return None

    async def _related(self) -> AsyncIterator[Finding]:
        for name in sorted(self.related - self.known - self.shared):
            if member := await self._lineage.member(name):
                is_excluded = member.process in self.subject.exclude
                obstacle = Obstacle.EXCLUDED if is_excluded else Obstacle.RELATED
                yield Finding(Kind.EXECUTION, name, member.process, obstacle, execution=name)
