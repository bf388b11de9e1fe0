"""What is read at the end: only what somebody said, and by somebody who can know it."""

import io
from collections.abc import Callable

import httpx2
import pytest

from molecule.chaos import final_state_reader
from molecule.chaos.cluster_client import ClusterClient
from molecule.chaos.history.header import Header
from molecule.chaos.history.queries import History
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import (
    Answered,
    Ending,
    Invoked,
    KeyRead,
    NotFound,
    Outcome,
    Submit,
)

LAW = dict.fromkeys(("accepted", "completed", "failed", "cancelled", "active", "parked"), 0)
STATUS = {"nodes": [{"id": "n1", "up": True}], "conservation": LAW}
Answer = Callable[[httpx2.Request], httpx2.Response]


@pytest.fixture(autouse=True)
def hurried(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(final_state_reader, "_POLL_S", 0)
    monkeypatch.setattr(final_state_reader, "_PROBE_WITHIN_S", 0)


async def read(execution: Answer, *, urls: tuple[str, ...] = ("https://a",)) -> History:
    """The end of a run in which e1 was acknowledged; `https://cut` is not ready and knows none."""

    def answer(request: httpx2.Request) -> httpx2.Response:
        path = request.url.path
        if path == "/readyz":
            return httpx2.Response(503 if request.url.host == "cut" else 200, json={})
        if path.endswith("/cluster"):
            return httpx2.Response(200, json=STATUS)
        if path.endswith("/executions"):
            there = [] if request.url.host == "cut" else [{"id": "e1"}]
            return httpx2.Response(200, json={"items": there})
        return execution(request)

    recording = HistoryRecorder(io.StringIO())
    recording.add(
        Header,
        writer="command",
        seed=1,
        software="",
        cluster="",
        nodes=("n1",),
        voters=("n1",),
        process="p",
        environment="e",
        minutes=1,
        kinds=(),
    )
    recording.add(
        Invoked,
        operation=1,
        client="c1",
        url="https://a",
        ask=Submit(process="p", idempotency_key="k1"),
    )
    recording.add(Answered, operation=1, outcome=Outcome.OK, execution="e1")
    http = httpx2.AsyncClient(transport=httpx2.MockTransport(answer))
    await final_state_reader.read_all(
        ClusterClient(urls, http), recording, ("n1",), ended_within_s=0
    )
    return recording.history()


def completed(_: httpx2.Request) -> httpx2.Response:
    return httpx2.Response(200, json={"state": "COMPLETED", "reason": "done"})


def unknown(_: httpx2.Request) -> httpx2.Response:
    return httpx2.Response(404, json={"code": "not_found", "definite": True})


def silent(_: httpx2.Request) -> httpx2.Response:
    raise httpx2.ReadTimeout("late")


def elsewhere(_: httpx2.Request) -> httpx2.Response:
    return httpx2.Response(404, content=b"<html>")


@pytest.mark.parametrize(
    ("answer", "states"),
    [(completed, ["COMPLETED"]), (unknown, [None]), (silent, []), (elsewhere, [])],
)
async def test_only_who_says_so_knows_of_no_execution(
    answer: Answer, states: list[str | None]
) -> None:
    history = await read(answer)

    not_found = [None for _ in history.each(NotFound)]
    assert [*(ending.state for ending in history.each(Ending)), *not_found] == states


async def test_keys_are_not_looked_up_at_a_node_that_is_cut_off() -> None:
    history = await read(completed, urls=("https://cut", "https://a"))

    assert [found.executions for found in history.each(KeyRead)] == [("e1",)]


async def test_when_nobody_answers_no_key_is_looked_up() -> None:
    history = await read(completed, urls=("https://cut",))

    assert history.each(KeyRead) == ()
