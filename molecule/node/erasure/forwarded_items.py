"""Follow a person's records through queues and `collect` lists, where they may lack the key."""

import asyncio
from typing import Any

from molecule.data.record_journal import journal
from molecule.model.codec import payload
from molecule.model.errors import NotFound
from molecule.model.runtime.journal_rows import ANY_EFFECT, link_of
from molecule.node.erasure.content import record_ids
from molecule.node.erasure.content.removal import is_table
from molecule.node.erasure.execution_payloads import INPUT
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import Match, Subject


class ForwardedItems:
    """The links of one search. It remembers them, because an erasure removes their source."""

    def __init__(self, sources: Sources, subject: Subject) -> None:
        self._sources, self._subject, self._store = sources, subject, sources.store
        self._own: set[str] = set()
        """The links of the items that were made from one of the person's records."""
        self._relayed: set[str] = set()
        """The links of items from the person's executions, which may have read other data too."""
        self.receivers: set[str] = set()

    def __contains__(self, link: str) -> bool:
        return link in self._own or link in self._relayed

    async def add_effect(self, execution: str, effect_key: str) -> None:
        """Follow an effect that carried only a record of the person."""
        self._own.add(link := link_of(execution, effect_key))
        self.receivers.update(await self._store.records.receivers(link))

    async def add_execution(self, name: str) -> None:
        """Follow all effects of one of the person's executions, unless it tracks their key."""
        keys = {ANY_EFFECT}
        async for row in self._store.records.parts_of(name):
            if record_ids.of_other_people([row.content], self._subject.key_name).is_indexed:
                return
            links = (entry.heading.link for entry in journal.entries(row.content))
            keys.update(link.get("effect_key", ANY_EFFECT) for link in links if link)
        for key in keys:
            self._relayed.add(link := link_of(name, key))
            self.receivers.update(await self._store.records.receivers(link))

    def match(self, links: set[str], value: Any) -> Match:
        """Classify the value of an item that has one of these known links."""
        subject = self._subject
        if owners := subject.owners(value):
            return Match.OWN if owners == {subject.key_value} else Match.NONE
        has_key = subject.is_field_of(value) and isinstance(value, dict) and not is_table(value)
        return Match.OWN if has_key or links <= self._own else Match.MENTION

    async def is_whole_input(self, receiver: str) -> bool:
        """Return whether an execution's input consists of the person's items and nothing else."""
        links = set(await self._store.erasure.received(receiver))
        row = await self._store.payload(receiver, INPUT)
        if not (links and row and all(link in self for link in links)):
            return False
        try:
            content = await self._sources.payloads.read_row(row)
        except NotFound:
            return False
        documents = await asyncio.to_thread(payload.decode_documents, content)
        return len(documents) == len(links) and all(
            self.match(links, each.value) is Match.OWN for each in documents
        )
