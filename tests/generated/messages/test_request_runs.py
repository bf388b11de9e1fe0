"""Messages that share an execution send the requests of one message at a time, despite faults."""

import contextlib
import itertools
import json
import random
from dataclasses import replace

import pytest
from aiohttp import web

from molecule.worker.services import trigger_runner
from tests.fakes.node_side import OwnerDied
from tests.generated.messages.consumer import consuming, deliver, files_of, messages_of
from tests.generated.messages.test_equivalence import executions
from tests.generated.messages.test_failover import failures_of

pytestmark = pytest.mark.slow

SEND = {"id": "send", "type": "http.request", "connection": "db"}
POST = SEND | {"method": "POST", "path": "/items"}
VERIFY = {
    "steps": [SEND | {"id": "ask", "path": "/items/${n}"}],
    "done_if": "status = 200 and body.found",
    "not_done_if": "status = 200 and $not(body.found)",
}
STEPS = {
    "put": SEND | {"method": "PUT", "path": "/items/${id}"},
    "post": POST,
    "verified": POST | {"verify": VERIFY},
    "once_per": POST | {"verify": VERIFY, "once_per": {"item": "n"}},
}


class Api:
    """Records each write that it accepts, and may lose the response to one."""

    def __init__(self):
        self.writes, self.lost_at, self.throttled = [], 0, None

    async def respond(self, request):
        if request.method == "GET":
            number = int(request.path.rpartition("/")[2])
            return web.json_response({"found": any(one["n"] == number for one in self.writes)})
        body = await request.json()
        if body["is_bad"]:
            return web.json_response({}, status=422)
        if body["n"] == self.throttled:
            self.throttled = None
            return web.json_response({}, status=429, headers={"Retry-After": "1"})
        self.writes.append(body)
        if len(self.writes) == self.lost_at:
            request.transport.close()
        return web.json_response({})


class Stream:
    """A process, its target, and the messages that it has received."""

    def __init__(self, node, api):
        self.node, self.api, self.bodies = node, api, []
        self.commits = self.crash_at = 0
        self.questions = []
        node.before_commit, node.was_performed = self._before_commit, self._was_performed

    async def _before_commit(self, _commands):
        self.commits += 1
        if self.commits == self.crash_at:
            raise OwnerDied

    def _was_performed(self, key):
        execution, _, document = key.split("/")
        order = next(one for one in self.node.started if one.execution == execution)
        self.questions.append(key)
        return json.loads(order.input)[int(document)]["value"] in self.api.writes

    def publish(self, rows):
        """Return messages with new numbers for these rows."""
        first = len(self.bodies)
        self.bodies += [json.dumps(row | {"n": first + n}).encode() for n, row in enumerate(rows)]
        return messages_of(self.bodies)[first:]

    async def outcome(self, rows, *, together=True, crash_at=0, lost_at=0):
        """Return the accepted writes and the dead letters, by the index of their message."""
        first, node = len(self.bodies), self.node
        messages = self.publish(rows)
        for kept in (self.api.writes, self.questions, node.started):
            kept.clear()
        self.crash_at = 0
        for fetched in [messages] if together else itertools.batched(messages, 3, strict=False):
            await deliver(node, fetched)
        self.commits, self.crash_at, self.api.lost_at = 0, crash_at, lost_at
        await node.settle()
        letters = await failures_of(node, executions(node))
        refused = sorted(int(one[2].rpartition("'n': ")[2][:-2]) - first for one in letters)
        return [one["n"] - first for one in self.api.writes], refused


@contextlib.asynccontextmanager
async def streaming(folder, kind):
    api = Api()
    runner = web.ServerRunner(web.Server(api.respond, access_log=None), shutdown_timeout=1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    files = files_of([STEPS[kind]], {"base_url": f"http://127.0.0.1:{runner.addresses[0][1]}"})
    files["connections/db.yaml"] = "{connection: db, connector: http}"
    try:
        async with consuming(folder / "node", files) as node:
            yield Stream(node, api)
    finally:
        await runner.cleanup()


def generate(seed, count):
    chance = random.Random(seed)
    return [{"id": chance.randrange(5), "is_bad": chance.random() < 0.15} for _ in range(count)]


@pytest.fixture
def few_runs(monkeypatch):
    monkeypatch.setattr("molecule.triggers.batching._UNORDERED_RUNS_MIN", 2)


@pytest.mark.usefixtures("few_runs")
@pytest.mark.parametrize("kind", ["post", "verified", "once_per"])
async def test_each_once_request_arrives_once_after_any_fault(tmp_path, kind):
    rows = generate(len(kind), 14)
    async with streaming(tmp_path, kind) as stream:
        written, refused = await stream.outcome(rows, together=False)
        assert (len(executions(stream.node)), bool(refused)) == (14, True)

        async def check(**fault):
            found = await stream.outcome(rows, **fault)
            assert (sorted(found[0]), found[1]) == (sorted(written), refused), fault
            assert len(executions(stream.node)) == 2
            assert len(stream.questions) <= (kind == "post"), fault

        await check()
        for point in range(1, stream.commits + 1):
            await check(crash_at=point)
        for point in range(1, len(written) + 1, 2):
            await check(lost_at=point)


@pytest.mark.usefixtures("few_runs")
@pytest.mark.parametrize("kind", ["post", "once_per"])
async def test_a_throttled_message_lets_the_others_pass(tmp_path, kind):
    rows = [{"id": 1, "is_bad": False}] * 14
    async with streaming(tmp_path, kind) as stream:

        async def written(**fault):
            stream.api.throttled = len(stream.bodies) + 1
            return (await stream.outcome(rows, **fault))[0]

        order = await written()
        assert (sorted(order), order.index(1) > order.index(6)) == (list(range(14)), True)
        for point in range(1, min(stream.commits, 16), 3):
            assert sorted(await written(crash_at=point)) == list(range(14)), point


@pytest.mark.parametrize("seed", range(2))
async def test_no_crash_takes_a_record_back_to_an_older_message(tmp_path, seed):
    rows = generate(seed, 16)
    async with streaming(tmp_path, "put") as stream:
        expected = await stream.outcome(rows, together=False)
        assert await stream.outcome(rows) == expected
        assert len(executions(stream.node)) == 1
        for point in range(1, stream.commits + 1):
            written, refused = await stream.outcome(rows, crash_at=point)
            assert (list(dict.fromkeys(written)), refused) == expected
            for record in range(5):
                own = [at for at in written if rows[at]["id"] == record]
                assert own == sorted(own), point


@pytest.mark.parametrize(("kind", "commits_max"), [("put", 8), ("verified", 100), ("post", 220)])
async def test_a_backlog_needs_few_commits(tmp_path, monkeypatch, kind, commits_max):
    monkeypatch.setattr("molecule.engine.operations.batching.intent_groups._DURATION_MS_MAX", 10**6)
    rows = [{"id": n, "is_bad": False} for n in range(200)]
    async with streaming(tmp_path, kind) as stream:
        written, _ = await stream.outcome(rows)
        assert sorted(written) == list(range(200))
        assert len(executions(stream.node)) == (2 if kind == "put" else 20)
        assert stream.commits <= commits_max


@pytest.mark.parametrize("kind", ["put", "post"])
@pytest.mark.parametrize("cuts", [(2, 100), (100, 2), (90, 100), (100, 100)])
async def test_a_redelivered_message_is_sent_once_however_it_is_fetched(tmp_path, kind, cuts):
    async with streaming(tmp_path, kind) as stream:
        messages = stream.publish([{"id": n, "is_bad": False} for n in range(100)])
        for end in cuts:
            await deliver(stream.node, messages[:end])
        await stream.node.settle()
        assert sorted(one["n"] for one in stream.api.writes) == list(range(100))


async def test_ordered_messages_with_a_once_request_keep_their_own_executions(tmp_path):
    async with streaming(tmp_path, "post") as stream:
        messages = stream.publish([{"id": 1, "is_bad": False}] * 10)
        await deliver(stream.node, [replace(one, key="a") for one in messages])
        await stream.node.settle()
        assert len(executions(stream.node)) == 10
        assert [one["n"] for one in stream.api.writes] == list(range(10))


async def test_messages_share_nothing_during_an_upgrade(tmp_path, monkeypatch):
    monkeypatch.setattr(trigger_runner, "_SHARING_RULES", 1_000)
    async with streaming(tmp_path, "put") as stream:
        await stream.outcome([{"id": n, "is_bad": False} for n in range(8)])
        assert len(executions(stream.node)) == 8
