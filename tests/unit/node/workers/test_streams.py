"""What goes to a worker: orders in order, and nothing that a missing package could hold up."""

import asyncio
from collections.abc import AsyncIterator, Sequence

import pytest

from molecule.config import Limits
from molecule.model.errors import NotFound, Unavailable
from molecule.node.workers.streams import WorkerStreams
from molecule.wire.v1 import worker_pb2 as w


class Node:
    """The node's side of one worker: which packages are to be had, and what it was told."""

    def __init__(self, limits: Limits | None = None) -> None:
        self.lacking: set[str] = set()
        self.slow = asyncio.Event()
        self.slow.set()
        self.not_delivered: list[str] = []
        self.told: list[str] = []
        self.steps: list[str] = []
        self.heard = asyncio.Event()
        self.ready = asyncio.Event()
        self.submitting = asyncio.Event()
        self.given_up = asyncio.Event()
        self.words: asyncio.Queue[w.FromWorker | None] = asyncio.Queue()
        """None: the worker ends."""
        # Only what this test needs of a desk is ever asked of it.
        self.links = WorkerStreams(self, self._packages, limits or Limits())  # type: ignore[arg-type]

    def worker_ready(self, worker: str) -> None:
        self.ready.set()

    def worker_status(self, worker: str, status: w.WorkerStatus) -> None:
        self.steps += [running.step for running in status.running]

    async def commit_commands(self, word: w.Word) -> w.CallAnswer:
        raise KeyError(word)

    async def trigger_submit(self, _submit: w.TriggerSubmit) -> w.CallAnswer:
        """Waits for a leader."""
        self.submitting.set()
        try:
            await asyncio.Event().wait()
        finally:
            self.given_up.set()
        return w.CallAnswer()

    def takes_requests(self, worker: str) -> bool:
        return True

    def undelivered(self, order: w.ToWorker) -> None:
        self.not_delivered.append(order.run.execution)

    async def _packages(self, order: w.ToWorker) -> list[w.PutPackage]:
        if order.WhichOneof("kind") != "run":
            return []
        await self.slow.wait()
        if order.run.version in self.lacking:
            raise NotFound("not in this node's copy of the state yet")
        return [w.PutPackage(version=order.run.version, content=b"package")]

    async def write(self, messages: Sequence[w.ToWorker]) -> None:
        for message in messages:
            kind = message.WhichOneof("kind")
            name = {
                "package": message.package.version,
                "run": message.run.execution,
                "answer": message.answer.code,
            }
            self.told.append(f"{kind} {name.get(kind or '', '')}".strip())
        self.heard.set()

    async def until_told(self, what: str) -> None:
        while what not in self.told:
            self.heard.clear()
            await self.heard.wait()

    async def incoming(self) -> AsyncIterator[w.FromWorker]:
        yield w.FromWorker(hello=w.WorkerHello(worker="w1"))
        while (word := await self.words.get()) is not None:
            yield word

    def run(self, execution: str, version: str) -> None:
        order = w.RunExecution(execution=execution, version=version, token=1)
        self.links.send("w1", w.ToWorker(run=order))


async def test_a_worker_that_dies_while_it_is_written_to_ends_its_stream_without_a_fault() -> None:
    node = Node()

    async def broken(messages: Sequence[w.ToWorker]) -> None:
        raise RuntimeError("RPC already finished")

    async with asyncio.TaskGroup() as group:
        running = group.create_task(node.links.run())
        stream = group.create_task(node.links.serve(node.incoming(), broken))
        await node.ready.wait()
        node.run("e1", "v1")
        await stream
        node.run("e2", "v1")  # to nobody
        running.cancel()


async def test_a_worker_that_dies_before_its_hello_never_becomes_ready() -> None:
    node = Node()

    async def silent() -> AsyncIterator[w.FromWorker]:
        return
        yield

    async with asyncio.TaskGroup() as group:
        running = group.create_task(node.links.run())
        await node.links.serve(silent(), node.write)
        running.cancel()
    assert not node.ready.is_set()


async def with_worker(node: Node, group: asyncio.TaskGroup) -> list[asyncio.Task[None]]:
    tasks = [
        group.create_task(node.links.run()),
        group.create_task(node.links.serve(node.incoming(), node.write)),
    ]
    await node.ready.wait()
    return tasks


async def test_an_order_whose_package_is_not_here_yet_is_handed_back_and_the_rest_goes_on() -> None:
    node = Node()
    node.lacking = {"v2"}
    async with asyncio.TaskGroup() as group:
        tasks = await with_worker(node, group)
        node.run("e1", "v2")
        node.run("e2", "v1")
        await node.until_told("run e2")
        for task in tasks:
            task.cancel()
    assert node.not_delivered == ["e1"]
    assert node.told == ["package v1", "run e2"]


async def test_a_fault_in_an_answer_to_a_worker_is_told_and_ends_no_node() -> None:
    """Else whoever gets the execution next would end by it, too."""
    node = Node()
    async with asyncio.TaskGroup() as group:
        tasks = await with_worker(node, group)
        # No word of this desk can be answered: it is an error that nobody thought of.
        node.words.put_nowait(w.FromWorker(number=7, word=w.Word()))
        await node.until_told("answer internal")
        for task in tasks:
            task.cancel()


async def test_a_worker_is_told_that_its_step_is_known_here() -> None:
    """A step that may kill it waits for that."""
    node = Node()
    async with asyncio.TaskGroup() as group:
        tasks = await with_worker(node, group)
        running = [w.WorkerStatus.Running(execution="e1", token=1, step="work")]
        node.words.put_nowait(w.FromWorker(number=7, status=w.WorkerStatus(running=running)))
        await node.until_told("answer")
        assert node.steps == ["work"]
        for task in tasks:
            task.cancel()


async def test_a_trigger_submission_is_cancelled_when_its_worker_disconnects() -> None:
    """The next worker has the trigger under the same token, and reads the source again."""
    node = Node()
    async with asyncio.TaskGroup() as group:
        running, stream = await with_worker(node, group)
        node.words.put_nowait(w.FromWorker(number=7, trigger_submit=w.TriggerSubmit()))
        await node.submitting.wait()
        node.words.put_nowait(None)
        await stream
        await node.given_up.wait()
        running.cancel()


async def test_a_lease_passes_an_order_that_waits_for_its_package() -> None:
    node = Node()
    node.slow.clear()
    async with asyncio.TaskGroup() as group:
        tasks = await with_worker(node, group)
        node.run("e1", "v1")
        node.links.send("w1", w.ToWorker(lease=w.LeaseRenewal(until_boottime_us=1)))
        await node.until_told("lease")
        node.slow.set()
        await node.until_told("run e1")
        for task in tasks:
            task.cancel()
    assert node.told == ["lease", "package v1", "run e1"]


async def test_a_stop_never_passes_the_order_to_run() -> None:
    node = Node()
    node.slow.clear()
    async with asyncio.TaskGroup() as group:
        tasks = await with_worker(node, group)
        node.run("e1", "v1")
        node.links.send("w1", w.ToWorker(stop=w.StopExecution(execution="e1", token=1)))
        node.slow.set()
        await node.until_told("stop")
        for task in tasks:
            task.cancel()
    assert node.told == ["package v1", "run e1", "stop"]


async def test_a_question_whose_package_is_not_here_yet_is_answered_with_the_reason() -> None:
    node = Node()

    async def lacking(_order: w.ToWorker) -> list[w.PutPackage]:
        raise NotFound("not yet")

    node.links = WorkerStreams(node, lacking, Limits())  # type: ignore[arg-type]  # as above
    async with asyncio.TaskGroup() as group:
        tasks = await with_worker(node, group)
        reply = await node.links.request(w.WorkerRequest(door=w.EvaluateDoor()))
        for task in tasks:
            task.cancel()
    assert reply.code == "not_found"


async def test_a_question_that_no_worker_answers_in_time_is_refused() -> None:
    node = Node(Limits(worker_reply_ms_max=0))
    with pytest.raises(Unavailable, match="worker_reply_ms_max"):
        await node.links.request(w.WorkerRequest())


async def test_a_worker_that_takes_no_more_messages_loses_its_stream() -> None:
    node = Node(Limits(worker_messages_max=2))
    node.slow.clear()
    async with asyncio.TaskGroup() as group:
        running, serving = await with_worker(node, group)
        for number in range(4):
            node.run(f"e{number}", "v1")
        await serving
        running.cancel()


async def test_replies_that_go_on_come_before_the_last_one() -> None:
    node, heard = Node(), list[str]()
    async with asyncio.TaskGroup() as group:
        tasks = await with_worker(node, group)
        link = await node.links.wait_for_worker()
        asked = group.create_task(
            link.request(w.WorkerRequest(), lambda more: heard.append(more.volatile.error))
        )
        await node.until_told("request")
        first = w.WorkerReply(number=1, goes_on=True, volatile=w.VolatileSaid(error="first"))
        node.words.put_nowait(w.FromWorker(reply=first))
        node.words.put_nowait(w.FromWorker(reply=w.WorkerReply(number=1, message="last")))
        assert (await asked).message == "last"
        for task in tasks:
            task.cancel()
    assert heard == ["first"]
    assert link.pending_requests == 0


async def test_a_request_that_nobody_waits_for_is_stopped_at_the_worker() -> None:
    node = Node()
    async with asyncio.TaskGroup() as group:
        tasks = await with_worker(node, group)
        link = await node.links.wait_for_worker()
        asked = group.create_task(link.request(w.WorkerRequest()))
        await node.until_told("request")
        asked.cancel()
        await node.until_told("stop_request")
        for task in tasks:
            task.cancel()
