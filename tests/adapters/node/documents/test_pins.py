"""A scrub spares a released document while delayed work may still refer to the same bytes."""

import time
from collections import defaultdict
from contextlib import aclosing
from unittest.mock import AsyncMock, Mock

import pytest

from molecule.cluster.state.entry_changes import PayloadRow
from molecule.config import Limits
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.documents.payload_store import PayloadStore, digest_of
from molecule.node.retention.scrubber import Scrubber
from molecule.node.submission.trigger_uploads import TriggerUploads
from molecule.storage.documents.store import DocumentStore
from molecule.wire.v1 import commands_pb2 as c


class Voter:
    """A real document store and scrubber, whose log and clock the test controls."""

    def __init__(self, folder, content):
        self.folder, self.content, self.digest = folder, content, digest_of(content)
        self.payload = c.Payload(stored=c.DocumentRef(digest=self.digest))
        self.state = Mock(time_ms=10**9, documents={}, executions={}, retained=defaultdict(dict))
        self.state.access.serials = {}

    async def start(self):
        limits = Limits()
        self.store = await DocumentStore.open(
            self.folder, limits=limits, clock_ms=lambda: self.state.time_ms
        )
        self.payloads = PayloadStore(
            me="n1",
            voters=lambda: ("n1",),
            documents=self.store,
            put_at=None,
            get_from=None,
            limits=limits,
        )
        self.scrubber = Scrubber(
            config=Mock(id="n1", limits=limits),
            replica=Mock(state=self.state),
            documents=self.store,
            records=AsyncMock(),
            barrier=AsyncMock(),
            now_ms=lambda: 0,  # Far behind cluster time.
            **dict.fromkeys(("driver", "store", "key", "sweep", "archive_through")),
        )

    def accept_and_purge(self, execution, uploads=()):
        self.state.time_ms += 1
        changes = Mock(
            documents={self.digest: 1},
            payloads=[PayloadRow(execution, "input", self.payload)],
            rewrites=(),
            uploads=uploads,
        )
        self.scrubber.entry_applied(Mock(changes=changes, outcomes=()))

    async def survives_scrub(self, after_ms=600_000):
        self.state.time_ms += after_ms
        async with aclosing(self.scrubber._delete_documents(time.monotonic())) as steps:
            await anext(steps, None)
        return await self.store.get(self.digest) == self.content


@pytest.fixture(params=[10, 1_000_000], ids=["row", "file"])
async def voter(tmp_path, request):
    voter = Voter(tmp_path, b"x" * request.param)
    await voter.start()
    yield voter
    await voter.store.close()


async def test_each_submission_ends_only_its_own_pin(voter):
    for execution in ("first", "delayed"):
        await voter.payloads.put(voter.content, execution=execution)
    for execution in ("first", "first", "uploaded to other voters"):
        voter.accept_and_purge(execution)
    assert await voter.survives_scrub()
    await voter.store.close()
    await voter.start()
    assert await voter.survives_scrub()
    voter.accept_and_purge("delayed")
    assert not await voter.survives_scrub()


async def test_an_upload_for_no_execution_keeps_its_full_pin(voter):
    await voter.payloads.put(voter.content)
    voter.accept_and_purge("other")
    assert await voter.survives_scrub()
    assert not await voter.survives_scrub(Limits().document_pin_ms)


async def test_a_restart_finds_an_acceptance_whose_note_was_lost(voter):
    await voter.payloads.put(voter.content, execution="accepted")
    await voter.store.close()
    voter.state.executions["accepted"] = Mock()
    await voter.start()
    voter.accept_and_purge("other")
    assert not await voter.survives_scrub()


async def test_each_trigger_ends_only_its_own_pin(voter):
    uploads = TriggerUploads(voter.payloads)
    for token in (1, 2):
        await uploads.put(voter.content, token)
    for token in (1, 1, 2):
        assert await voter.survives_scrub()
        voter.accept_and_purge(uploads.take_execution_id(voter.payload, token))
    assert not await voter.survives_scrub()


async def test_a_part_stays_until_each_of_its_uploads_was_accepted(voter):
    uploads = TriggerUploads(voter.payloads)

    async def submission():
        await uploads.put(voter.content, 1)
        payload = c.Payload(inline=b"[]", refers_to=[voter.payload.stored])
        return uploads.take_execution_id(payload, 1), payload.uploads

    first, delayed = await submission(), await submission()
    for each in (first, first, delayed):
        assert await voter.survives_scrub()
        voter.accept_and_purge(*each)
    assert not await voter.survives_scrub()


async def test_a_delayed_checkpoint_is_safe_on_a_voter_whose_clock_is_behind(voter):
    running = Mock(state=ExecutionState.ASSIGNED, started_at_ms=voter.state.time_ms)
    voter.state.executions["running"] = running
    await voter.payloads.put(voter.content, execution="running", token=3)
    voter.accept_and_purge("other")
    assert await voter.survives_scrub()
    voter.state.executions.clear()
    assert not await voter.survives_scrub()


async def test_a_document_used_during_the_scrub_stays_for_the_log_archive(voter):
    await voter.payloads.put(voter.content, execution="first")
    voter.scrubber._used_meanwhile = set()
    voter.accept_and_purge("first")
    assert await voter.survives_scrub()
