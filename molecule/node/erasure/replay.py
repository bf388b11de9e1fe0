"""On the leader, apply the recorded erasures again after a restore.

A record has only the digest of its business key. The key is recovered by hashing the restored
values, because a backup can hold data that was already gone when the erasure first ran.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from dataclasses import replace
from typing import Final

import structlog

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.rules.data import retention
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import ExecutionId
from molecule.node.access.records.record_store import RecordStore
from molecule.node.erasure import design_data, sync_links
from molecule.node.erasure.content import plain_text
from molecule.node.erasure.eraser import Eraser
from molecule.node.erasure.findings import TEMPORARY
from molecule.node.erasure.records import ERASURES, Erasure
from molecule.node.erasure.search import EXECUTIONS_MAX, Search
from molecule.node.erasure.shared_data import paced, paced_rows
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import Subject, key_digest, scalar_fields

_log = structlog.get_logger()
_LEADER: Final = Actor(ActorKind.NODE, "leader")
_CHECK_S: Final = 2.0
_RETRY_S: Final = 30.0
_COMMIT_S: Final = 15.0


class ErasureReplay:
    """Applies each erasure once in each cluster generation."""

    def __init__(
        self,
        sources: Sources,
        records: RecordStore,
        eraser: Eraser,
        *,
        epoch: Callable[[], int | None],
    ) -> None:
        self._sources, self._records, self._eraser, self._epoch = sources, records, eraser, epoch
        self._searches: dict[str, Search] = {}
        """The searches of the erasures that are waiting for unfinished work."""

    async def run(self) -> None:
        """Apply pending erasures whenever this node is the leader, until cancelled."""
        applied = None
        while True:
            await asyncio.sleep(_CHECK_S)
            state = self._sources.state()
            if not state.generation.number or self._epoch() is None:
                continue
            if (erasures := self._records.all(ERASURES)) is applied:
                continue
            try:
                if await self.apply_pending():
                    applied = erasures
                    continue
            except MoleculeError as error:
                _log.warning("erasure_postponed", reason=error.message)
            await asyncio.sleep(_RETRY_S)

    async def apply_pending(self) -> bool:
        """Apply the erasures of earlier generations, and return whether all are done."""
        generation = self._sources.state().generation.number
        erasures = self._records.all(ERASURES)
        pending = {name: each for name, each in erasures.items() if each.generation != generation}
        self._searches = {name: each for name, each in self._searches.items() if name in pending}
        await self._prepare(
            {name: pending[name] for name in pending.keys() - self._searches.keys()}
        )
        for name, erasure in pending.items():
            search = self._searches[name]
            if not search.subject.key_value and search.index:
                await self._prepare({name: erasure})  # A load may have stored its result by now.
                search = self._searches[name]
            result = await self._eraser.erase(
                search, await search.run(), _LEADER, cancel=erasure.cancel
            )
            counts = {"erased": len(result.erased), "kept": len(result.kept)}
            _log.info("erasure_repeated", erasure=name, **counts)
            if any(each.obstacle in TEMPORARY for each in result.kept):
                continue
            if record := self._records.record(ERASURES, name):
                done = replace(erasure, generation=generation)
                change = ERASURES.put(name, done, expires_at_ms=record.expires_at_ms)
                await self._records.commit(_LEADER, [change], within_s=_COMMIT_S)
            del self._searches[name]
        return not self._searches

    async def _prepare(self, erasures: Mapping[str, Erasure]) -> None:
        values = {each.key_digest: "" for each in erasures.values()}
        keys = {(each.environment, each.key_name) for each in erasures.values() if each.key_digest}
        for environment, key_name in keys:
            async for candidates in self._candidates(environment, key_name):
                async for value in paced(candidates):
                    if (digest := key_digest(environment, key_name, value)) in values:
                        values[digest] = value
        for name, each in erasures.items():
            value = values[each.key_digest] or await self._value_in_records(each)
            subject = Subject(
                each.environment,
                each.key_name if value or each.journal_digest else "",
                value,
                each.executions,
                each.include,
                each.exclude,
                until_ms=each.at_ms,
                journal_digest=bytes.fromhex(each.journal_digest),
            )
            self._searches[name] = Search(self._sources, subject)
            self._searches[name].shared.update(each.shared)

    async def _value_in_records(self, erasure: Erasure) -> str:
        """Recover the value of a key that is stored only inside lists, files or drafts."""
        if erasure.journal_digest:
            async for content in self._contents(erasure):
                if value := await asyncio.to_thread(_value_in, content, erasure):
                    return value
        return ""

    async def _contents(self, erasure: Erasure) -> AsyncIterator[bytes]:
        sources, digest = self._sources, bytes.fromhex(erasure.journal_digest)
        store, state = sources.store, sources.state()
        async for content in design_data.contents(sources, erasure.environment):
            yield content
        pairs = await store.records.executions_with_key(digest, limit=EXECUTIONS_MAX)
        for name in dict.fromkeys((*erasure.executions, *erasure.shared, *dict(pairs))):
            slots = [(name, slot) for slot in await store.erasure.slots(name)]
            for row in (await store.payloads(slots)).values():
                yield row.inline or b""
            live = state.executions.get(ExecutionId(name))
            holder = live.input if live else retention.find(state, ExecutionId(name))
            for part in holder.digests if holder else ():
                yield await sources.payloads.get(part)

    async def _candidates(self, environment: str, key_name: str) -> AsyncIterator[Iterable[str]]:
        """Yield every stored string that could be the value of a business key."""
        state, store = self._sources.state(), self._sources.store
        live = paced(state.executions.values())
        yield [value async for each in live for name, value in each.track if name == key_name]
        await self._sources.until_flushed()
        async for values in store.erasure.key_values(key_name):
            yield values
        for name in [name for name in state.key_tables if name.environment == environment]:
            async for key, row in paced_rows(state, name):
                yield (key, *(value for _, value in row.unique), *_scalars(row.value))
        for (owner, _), queue in list(state.item_queues.items()):
            for item in list(queue.items.values()) if owner == environment else ():
                yield (item.key, *_scalars(item.value))
        async for _, _, page in sync_links.pages(state, environment):
            yield {text for line in page.split("\n") for text in _scalars(line)}
        keys = await store.erasure.dead_letters_with(environment, "")
        async for letter in self._sources.dead_letters().stored_in(keys):
            yield await asyncio.to_thread(_scalars, await self._sources.letter_content(letter))


def _value_in(content: bytes, erasure: Erasure) -> str:
    for value in set(plain_text.possible_keys(content)):
        if key_digest(erasure.environment, erasure.key_name, value) == erasure.key_digest:
            return value
    return ""


def _scalars(content: str) -> list[str]:
    return [text for _, text in scalar_fields(content)]
