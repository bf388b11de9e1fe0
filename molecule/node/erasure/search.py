"""Find a person's executions with their retries, children and dead letters.

Invariant: the executions that share an origin are all erasable, or none is. A retry's history is
the evidence that stops an earlier attempt from being resumed, which would repeat its effects.
"""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from dataclasses import dataclass
from typing import Final, NamedTuple

import orjson

from molecule.cluster.handlers.data import erasure_commands
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records import retention_policy
from molecule.model.errors import InvalidInput
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId, LetterId
from molecule.node.documents.dead_letter_reader import DeadLetterReader
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.erasure import shared_data
from molecule.node.erasure.findings import Finding, Kind, Obstacle, policy_obstacle
from molecule.node.erasure.shared_data import paced
from molecule.node.erasure.subject import Match, Subject
from molecule.storage.erasure_queries import dispatcher_of, predecessors
from molecule.storage.row_types import DeadLetterRow
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as c

EXECUTIONS_MAX: Final = 20_000


@dataclass(frozen=True, slots=True)
class Sources:
    """The data of this node that a search reads."""

    state: Callable[[], ClusterState]
    store: StateStore
    payloads: PayloadStore
    until_flushed: Callable[[], Awaitable[None]]

    def dead_letters(self) -> DeadLetterReader:
        """Return a new reader of dead letters."""
        return DeadLetterReader(self.state, self.store, self.payloads)

    async def letter_content(self, row: DeadLetterRow) -> str:
        """Return the encoded document of a dead letter, or an empty string if it has none."""
        if row.inline is None and not row.digest:
            return ""
        return (await self.payloads.read_row(row)).decode(errors="replace")


class _Member(NamedTuple):
    """A top-level execution."""

    id: str
    process: str
    origin: str
    dispatcher: str
    accepted_at_ms: int


class Search:
    """The search for one subject. It remembers executions, whose links an erasure may remove."""

    def __init__(self, sources: Sources, subject: Subject) -> None:
        self.subject = subject
        self.known = {part_ids.parent_of(name) or name for name in subject.executions}
        """The ids of the person's top-level executions, including those that are gone."""
        self.related: set[str] = set()
        """The ids of other executions that handled the person's data."""
        self.index = 0
        """The log index that the last run reflects."""
        self._sources, self._queries = sources, sources.store.erasure
        self._unindexed: defaultdict[str, set[str]] = defaultdict(set)
        """The successors of each execution that the store's index does not list."""
        self._has_read_unlinked = False

    async def run(self) -> list[Finding]:
        """Return all data of the subject that is stored now."""
        # An execution that finishes during the first scan is in the history after the flush.
        await self._scan_unfinished()
        self.index = self._sources.state().index
        await self._sources.until_flushed()
        await self._add_finished()
        members = await self._members()
        executions = [each async for each in self._executions(members)]
        obstacles = {each.id: each.obstacle for each in executions}
        return [
            *executions,
            *[each async for each in self._own_dead_letters(obstacles)],
            *[each async for each in self._other_dead_letters()],
            *[each async for each in self._related()],
            *await shared_data.search(self._sources.state(), self.subject, self._sources.payloads),
        ]

    async def _scan_unfinished(self) -> None:
        subject = self.subject
        async for each in paced(self._sources.state().executions.values()):
            if each.environment != subject.environment:
                continue
            self._link(each.id, each.origin, each.actor)
            name = part_ids.parent_of(each.id) or each.id
            if each.accepted_at_ms > subject.until_ms:
                continue
            if (subject.key_name, subject.key_value) in each.track:
                self.known.add(name)
            elif subject.is_distinctive and subject.is_mentioned(
                each.idempotency_key, each.concurrency_key
            ):
                self.related.add(name)

    def _link(self, execution: str, origin: str, actor: str) -> None:
        for name in predecessors(execution, origin, actor):
            self._unindexed[name].add(execution)

    async def _add_finished(self) -> None:
        subject, state = self.subject, self._sources.state()
        # An upgrade may have skipped the rules version that introduced the links.
        linking = [rules for rules in state.upgrades if rules >= retention_policy.RULES]
        upgrade = state.upgrades[min(linking)] if linking else None
        if upgrade is not None and not self._has_read_unlinked:
            rows = await self._queries.unlinked_successors(subject.environment, upgrade.at_ms)
            async for row in paced(rows):
                self._link(*row)
            self._has_read_unlinked = True
        if not subject.key_value:
            return
        tracked = await self._queries.with_key(
            subject.environment, subject.key_name, subject.key_value, limit=EXECUTIONS_MAX + 1
        )
        if len(tracked) > EXECUTIONS_MAX:
            raise InvalidInput(
                f"more than {EXECUTIONS_MAX:,} executions have this value of {subject.key_name}; "
                "use a key that identifies one person, or set a retention policy"
            )
        for name in set(tracked) - self.known:
            if (member := await self._member(name)) and member.accepted_at_ms <= subject.until_ms:
                self.known.add(name)
        async for ended in paced(state.ended.values() if subject.is_distinctive else ()):
            if subject.key_value in ended.idempotency_key and not ended.is_erased:
                is_local = ended.environment == subject.environment
                if is_local and subject.is_mentioned(ended.idempotency_key):
                    self.related.add(part_ids.parent_of(ended.id) or ended.id)

    async def _member(self, name: str) -> _Member | None:
        """Return an execution of the subject's environment, if anything of it is stored."""
        state = self._sources.state()
        if live := state.executions.get(ExecutionId(name)):
            environment, parent = live.environment, dispatcher_of(live.actor)
            member = _Member(name, live.process, live.origin or name, parent, live.accepted_at_ms)
        elif row := await self._sources.store.history_one(name):
            environment, view = row.environment, orjson.loads(row.body)
            origin, parent = view.get("origin") or name, dispatcher_of(view.get("actor", ""))
            member = _Member(name, row.process, origin, parent, row.submitted_at_ms)
        elif (ended := state.ended.get(ExecutionId(name))) and not ended.is_erased:
            environment, member = ended.environment, _Member(name, ended.process, name, "", 0)
        else:
            return None
        return member if environment == self.subject.environment else None

    async def _members(self) -> list[_Member]:
        """Return the known executions with their origins and successors, which become known."""
        members, pending = [], sorted(self.known)
        while pending:
            name = pending.pop()
            linked = {*self._unindexed.get(name, ()), *await self._queries.successors(name)}
            if member := await self._member(name):
                members.append(member)
                linked.add(member.origin)
                if member.dispatcher:
                    self.related.add(part_ids.parent_of(member.dispatcher) or member.dispatcher)
            pending += linked - self.known
            self.known |= linked
        return members

    async def _executions(self, members: Iterable[_Member]) -> AsyncIterator[Finding]:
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

    def _obstacle(self, member: _Member) -> Obstacle | None:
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

    async def _own_dead_letters(
        self, obstacles: dict[str, Obstacle | None]
    ) -> AsyncIterator[Finding]:
        for name in sorted(self.known):
            keys = await self._queries.dead_letters_of(name)
            async for row in self._sources.dead_letters().stored_in(keys):
                if row.environment == self.subject.environment:
                    is_in_use = obstacles.get(name) is not None
                    letter, process = f"{row.log_index}.{row.position}", row.process
                    yield self._dead_letter(letter, process, name, Match.OWN, is_in_use=is_in_use)

    async def _other_dead_letters(self) -> AsyncIterator[Finding]:
        """Find the person's documents among the dead letters of batches and of triggers."""
        subject, state = self.subject, self._sources.state()
        if not subject.key_value:
            return
        keys = await self._queries.dead_letters_with(subject.environment, subject.key_value)
        async for row in self._sources.dead_letters().stored_in(keys):
            if row.execution in self.known or row.at_ms > subject.until_ms:
                continue
            content = await self._sources.letter_content(row)
            texts = (row.document, row.error, row.execution)
            if row.inline is not None and not subject.is_mentioned(content, *texts):
                continue
            match = await asyncio.to_thread(subject.match, row.process, content, texts)
            if match is Match.NONE:
                continue
            letter = LetterId(f"{row.log_index}.{row.position}")
            # A trigger's dead letter names its source, such as a file, instead of an execution.
            execution = "" if "/" in row.execution else row.execution
            if match is Match.OWN:
                redrive = state.letters[letter].execution if letter in state.letters else ""
                self.related.update(filter(None, (execution, redrive)))
            is_in_use = execution in state.executions
            yield self._dead_letter(letter, row.process, execution, match, is_in_use=is_in_use)

    def _dead_letter(
        self, name: str, process: str, execution: str, match: Match, *, is_in_use: bool
    ) -> Finding:
        state = self._sources.state()
        obstacle = policy_obstacle(state, self.subject, process, process=process, match=match)
        obstacle = obstacle or (Obstacle.IN_USE if is_in_use else None)
        letter = c.LetterRef(id=name, execution=execution)
        command = c.EraseData(letters=[letter], processes=[process])
        return Finding(Kind.DEAD_LETTER, name, process, obstacle, command, execution)

    async def _related(self) -> AsyncIterator[Finding]:
        for name in sorted(self.related - self.known):
            if member := await self._member(name):
                is_excluded = member.process in self.subject.exclude
                obstacle = Obstacle.EXCLUDED if is_excluded else Obstacle.RELATED
                yield Finding(Kind.EXECUTION, name, member.process, obstacle, execution=name)
