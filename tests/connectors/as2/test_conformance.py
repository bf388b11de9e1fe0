"""The conformance rules for `as2` and `as2.listen`."""

from aiohttp import web

from molecule.sdk import testing as kit
from tests.connectors.as2.stations import pair, recording, station

ONCE = {"is_once": True}


class TestAs2(kit.Conformance):
    connectors = ("as2",)
    triggers = ("as2.listen",)
    not_applicable = {
        "gap": "The partner keeps a message until it has a receipt.",
        "order": "AS2 defines no order between messages.",
        "trigger_login": "The listener does not log in to receive.",
    }

    async def round_trip(self):
        names = {"filename": kit.SAMPLE_TEXT, "subject": kit.SAMPLE_TEXT, "content_type": "a/b"}
        async with pair() as (shop, peer):
            await peer.send(kit.SAMPLE_BYTES, **names)
            await shop.send(*shop.cluster.values(), **{name: shop.facts[name] for name in names})
        yield kit.RoundTrip([kit.SAMPLE_BYTES], peer.cluster.values())
        yield kit.RoundTrip(names, {name: peer.facts[name] for name in names})

    async def refusal(self):
        for is_async in (False, True):
            async with pair(sign="none", is_async=is_async) as (_, peer):
                yield kit.Refusal(peer.send(call=ONCE), "must be signed")

    async def step_login(self):
        async def refuse(*_):
            return web.Response(status=401)

        login = {"auth": {"type": "basic", "user": "shop"}, "credential": "env:P"}
        async with (
            recording(refuse) as (url, requests),
            station(base_url=url, secrets={"env:P": "wrong"}, **login) as shop,
        ):
            yield kit.RejectedLogin(shop.send(call=ONCE), lambda: len(requests))

    async def duplicate(self):
        async with pair() as (shop, peer):
            await peer.send()
            await peer.send()
        yield kit.Duplicate(shop)
