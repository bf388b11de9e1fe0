"""The link CA is replaced while links stay open and offline sites can still return."""

import pytest

from molecule.hybrid.link import connections, dialler, hub_session, tls
from molecule.hybrid.link.key_store import SECRETS, SITE_TLS_KEY, KeyStore
from molecule.hybrid.link.records import ACCEPTED_HELLOS, AUTHORITY, ONLY
from molecule.model import errors
from molecule.model.hybrid.link_messages import HELLO, Hello, Welcome
from tests.adapters.hybrid.link_nodes import details, until


async def confirmed(hub, name):
    newest = hub.records.get(AUTHORITY, ONLY).newest
    await until(lambda: hub.records.get(ACCEPTED_HELLOS, name).authority == newest)


async def test_a_rotation_keeps_links_open_and_waits_for_an_offline_site(start, hub, site):
    offline, link, old = start("offline"), hub.calls.links["east"], details(site)
    await offline.connect(token=await hub.token("west"))
    await offline.go_offline()
    started = await hub.act("rotate_link_ca")
    assert (await hub.act("rotate_link_ca"))["next_fingerprint"] == started["next_fingerprint"]
    await confirmed(hub, "east")
    with pytest.raises(errors.WrongState, match="needed by west:"):
        await hub.act("finish_link_ca", force=False)

    offline.go_online()
    await confirmed(hub, "west")
    await offline.connect()
    await offline.go_offline()
    finished = await hub.act("finish_link_ca", force=False)
    assert finished["fingerprint"] == started["next_fingerprint"]
    assert len(hub.records.all(SECRETS)) == 1
    await until(lambda: old.ca not in details(site).ca)
    assert hub.calls.links["east"] is link
    offline.go_online()
    await offline.connect()

    key = await KeyStore(site.records, site.vault).get(SITE_TLS_KEY)
    context = tls.client_context(details(site).ca, old.certificate, key)
    retired, _ = await dialler.dial([hub.config.hub.address], context)
    async with connections.running(retired, None):
        with pytest.raises(errors.Unavailable):
            await connections.call(retired, HELLO, Hello(counter=99, nonce="a"))


async def test_tokens_from_before_and_during_a_rotation_work(start, hub):
    before, east = await hub.token("east"), start("east")
    await hub.act("rotate_link_ca")
    during = await hub.token("west")
    with pytest.raises(errors.WrongState, match="needed by east:"):
        await hub.act("finish_link_ca", force=False)
    await east.connect(token=before)
    await confirmed(hub, "east")
    await east.go_offline()
    await hub.act("finish_link_ca", force=False)
    await start("west").connect(token=during)
    await east.connect(token=await hub.token("east"))


async def test_a_site_that_ignores_the_new_ca_works_until_it_is_forced_out(hub, site, monkeypatch):
    monkeypatch.setattr(hub_session, "Welcome", lambda **_fields: Welcome())
    await hub.act("rotate_link_ca")
    await site.connect()
    assert (await hub.act("finish_link_ca", force=True))["locked_out"] == ["east"]
    with pytest.raises(errors.ForeignCertificate):
        await site.connect()
    await site.act("disconnect_site")
    await site.connect(token=await hub.token("east"))
