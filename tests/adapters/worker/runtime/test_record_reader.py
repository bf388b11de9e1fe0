"""A worker fetches stored documents part by part, and the next owner resumes reading."""

import asyncio
import threading
from unittest import mock

from molecule.cli.client.polling import poll_until
from molecule.formats import streaming_split
from molecule.model.document import Document, DocumentRef, Stored
from molecule.model.naming.ids import Digest, DocumentId
from molecule.wire.v1 import worker_pb2 as w
from tests.fakes.executions import a_process
from tests.fakes.node_side import NodeSide, OwnerDied, Owners

EACH = """
steps:
  - {id: rows, type: split, format: csv}
  - {id: each, type: foreach, size: 10, pass_output: false, steps: [{id: put, type: target.put}]}
"""
ROWS = 400
PART = 100


def owners(node: NodeSide) -> Owners:
    content = b"n\n" + b"".join(b"%d\n" % n for n in range(ROWS))
    kept = [node.keep(content[start : start + PART]) for start in range(0, len(content), PART)]
    stored = Stored("n.csv", (DocumentRef(Digest(one.digest), one.size_bytes) for one in kept))
    return Owners(a_process(EACH), (Document(DocumentId("0"), stored),), node)


async def test_the_next_owner_resumes_reading_at_the_last_checkpoint() -> None:
    node, fetched = NodeSide(), [0]

    def after(message: w.FromWorker) -> None:
        fetched[-1] += message.HasField("document_get")
        if node.words == 40 and len(fetched) == 1:
            fetched.append(0)
            raise OwnerDied

    node.after = after
    found = owners(node)
    with mock.patch.object(streaming_split, "_BATCH_RECORDS", 20):
        ended = await found.run()
    assert (ended.state, found.attempts) == ("COMPLETED", 2)
    keys = found.target.keys()
    assert set(keys) == {f"e1/each/put/0.{n}" for n in range(ROWS)}
    # Idempotent effects since the last checkpoint may come again, and no others.
    assert len(keys) <= ROWS + 10
    # What the first owner was done with is not read again, but for the header.
    assert fetched[1] < len(node.store) / 2


async def test_a_part_that_arrives_damaged_ends_the_execution() -> None:
    node = NodeSide()
    found = owners(node)
    node.store[next(iter(node.store))] = b"n\n1\n"
    ended = await found.run()
    assert (ended.state, found.target.keys()) == ("FAILED", [])
    assert "does not match its digest" in ended.error


async def test_an_attempt_that_is_stopped_leaves_no_thread_waiting() -> None:
    """It would wait for a loop that may be over, and the worker could not end."""
    node = NodeSide(hold=asyncio.Event())
    found = owners(node)
    running = asyncio.ensure_future(found.attempt())

    async def look() -> bool | None:
        return any(thread.name.startswith("parts") for thread in threading.enumerate()) or None

    await poll_until(look, what="a thread that reads", within_s=60)
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)

    async def gone() -> bool | None:
        return None if await look() else True

    await poll_until(gone, what="the end of that thread", within_s=60)
