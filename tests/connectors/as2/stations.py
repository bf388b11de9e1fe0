"""One side of an AS2 partnership, running in the test's process."""

import asyncio
import json
from contextlib import asynccontextmanager
from dataclasses import replace

import aiohttp
from aiohttp import web

from molecule.component.http.paging import perform_all
from molecule.sdk import SubmissionRefused, testing
from molecule.sdk.listeners import shared_group
from tests.connectors.as2.identities import make_identity
from tests.ports import free_port, free_ports

OPEN = {"require_signature": False, "require_encryption": False}
BINARY = b"\nISA*00~\nGS\r\n--\r\0\xff\r"


class Station(testing.FakeTriggerContext):
    """A listener's context. It rejects a reused key as a cluster does."""

    async def wait(self, seconds):
        self.started.set()
        await asyncio.Event().wait()

    async def submit(self, submissions, group=None):
        for each in submissions:
            if self.cluster.executions.get(each.idempotency_key, each).content != each.content:
                raise SubmissionRefused("key_conflict")
        return await super().submit(submissions, group)

    @property
    def facts(self):
        *_, last = self.cluster.executions.values()
        return last.documents[0].properties["trigger"]["message"]

    async def read_shared_group(self, name):
        return self.cluster.progress(shared_group(self.environment, name)).name

    async def send(self, value=BINARY, key="e1/it/0", call=(), **fields):
        async def fetch(part):
            return self.cluster.parts[part]

        config = json.dumps({"type": "as2.send", "connection": "c", **fields}, ensure_ascii=False)
        step = testing.make_step(config).component
        request = step.prepare(testing.make_document(value), testing.make_context())
        call = replace(
            testing.make_call(key),
            read_shared_group=self.read_shared_group,
            fetch=fetch,
            **dict(call),
        )
        async with asyncio.timeout(60):
            reply = await perform_all(
                step, self.client, request, call, lambda _: asyncio.sleep(0.02)
            )
        return reply.values[0]

    async def post(self, headers, body):
        """Send raw content to this listener, as PEER. Return the status and the response."""
        defaults = {"AS2-From": "PEER", "AS2-To": "SHOP", "Message-ID": "<1@peer>"}
        async with aiohttp.request(
            "POST", self.url, headers=defaults | headers, data=body
        ) as response:
            return response.status, await response.text()


def url_of(port):
    return f"http://127.0.0.1:{port}/as2"


@asynccontextmanager
async def station(
    name="SHOP", *, port=0, own="", trusted="", cluster=None, process="p", secrets=(), **settings
):
    other, port = "PEER" if name == "SHOP" else "SHOP", port or free_port()
    secrets = {
        "env:OWN": own or make_identity(name).pem,
        "env:OTHER": trusted or make_identity(other).certificate,
        **dict(secrets),
    }
    defaults = {"local_id": name, "partner_id": other, "listen": f"127.0.0.1:{port}"}
    defaults |= {"identity": "env:OWN", "partner_certificate": "env:OTHER"}
    settings = {name: value for name, value in (defaults | settings).items() if value is not None}
    client = testing.make_client("as2", json.dumps(settings), secrets)
    await client.open()
    context = Station(cluster or testing.FakeCluster(), client, process=process)
    context.url, context.started = url_of(port), asyncio.Event()
    trigger = testing.make_trigger("{type: as2.listen, connection: c}")
    context.task = asyncio.create_task(trigger.run(context))
    context.task.add_done_callback(lambda _: context.started.set())
    try:
        await context.started.wait()
        assert not context.task.done(), context.task.exception()
        yield context
    finally:
        context.task.cancel()
        await asyncio.wait([context.task])
        await client.close()


@asynccontextmanager
async def pair(shop=(), *, is_async=False, **peer):
    """Yield SHOP and PEER, which know each other's URLs."""
    first, second = free_ports(2)
    peer |= {"receipt_url": url_of(second)} if is_async else {}
    async with (
        station(port=first, **{"base_url": url_of(second), **dict(shop)}) as receiver,
        station("PEER", port=second, base_url=url_of(first), **peer) as sender,
    ):
        yield receiver, sender


@asynccontextmanager
async def recording(respond=None, port=0):
    """Yield the URL of a server, and a list of the headers and bodies that it receives."""
    requests, port = [], port or free_port()

    async def handle(request):
        requests.append((dict(request.headers), await request.read()))
        return await respond(*requests[-1]) if respond else web.Response()

    runner = web.ServerRunner(web.Server(handle), shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    try:
        yield url_of(port), requests
    finally:
        await runner.cleanup()


async def captured(value=BINARY, **settings):
    """Return the headers and body of a message from PEER."""
    async with (
        recording() as (url, requests),
        station("PEER", base_url=url, receipt="none", **settings) as peer,
    ):
        await peer.send(value)
    ((headers, body),) = requests
    del headers["Content-Length"], headers["Host"]
    return headers, body
