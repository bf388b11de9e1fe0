"""The demo's requests outlast elections and slow nodes, and end when the cluster stalls."""

import ssl
from collections.abc import Callable
from pathlib import Path
from unittest.mock import Mock

import httpx2
import pytest

from molecule.cli.client.polling import PollTimeout
from molecule.cli.local.cluster_folder import LocalNode
from molecule.cli.local.local_cluster import LocalClusterError
from molecule.demo import cluster_observer
from molecule.demo.cluster_observer import Observer


def observing(respond: Callable[[httpx2.Request], httpx2.Response]) -> Observer:
    cluster = Mock()
    cluster.files.nodes = [LocalNode("n1", Path(), http="127.0.0.1:1", rpc="")]
    cluster.client.return_value = httpx2.AsyncClient(transport=httpx2.MockTransport(respond))
    return Observer(cluster)


async def test_a_submission_keeps_its_key_and_waits_longer_for_a_slow_node() -> None:
    errors = [httpx2.ReadTimeout(""), ssl.SSLError(), httpx2.Response(503)]
    respond = Mock(side_effect=[*errors, httpx2.Response(202, json={})])

    await observing(respond).submit_until_accepted("probe", "k")

    requests = [call.args[0] for call in respond.call_args_list]
    assert [each.extensions["timeout"]["read"] for each in requests] == [1, 2, 4, 4]
    assert {each.headers["idempotency-key"] for each in requests} == {"k"}


async def test_an_invalid_request_is_not_repeated() -> None:
    observer = observing(Mock(side_effect=[httpx2.Response(422, text="unknown step")]))

    with pytest.raises(LocalClusterError, match="unknown step"):
        await observer.post("/apply", {}, what="the deployment")


async def test_a_wait_ends_only_after_progress_stops(monkeypatch: pytest.MonkeyPatch) -> None:
    minutes = 0

    def respond(_: httpx2.Request) -> httpx2.Response:
        totals = {"accepted": 99, "completed": min(minutes, 20), "failed": 0, "cancelled": 0}
        return httpx2.Response(200, json={"leader": "n1", "conservation": totals, "items": []})

    async def poll_a_minute_later() -> None:
        nonlocal minutes
        minutes += 1
        await observer.poll()

    clock = Mock(time=lambda: 60.0 * minutes)
    monkeypatch.setattr(cluster_observer, "asyncio", Mock(get_running_loop=lambda: clock))
    observer = observing(respond)

    with pytest.raises(PollTimeout, match="no progress for 240 s waiting for the end"):
        await observer.wait_until(poll_a_minute_later, what="the end", pause_s=0)

    assert minutes == 24
