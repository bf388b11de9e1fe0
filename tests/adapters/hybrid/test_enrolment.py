"""Enrolment, revocation, renewal and the detection of copies, over real TLS connections."""

import asyncio
import socket
import ssl
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from molecule.access.policy import ADMIN
from molecule.cli.local.cluster_folder import new_master_key
from molecule.hybrid.link import (
    connections,
    dialler,
    hub_ca_and_addresses,
    site_encryption,
    tls,
)
from molecule.hybrid.link.key_store import KeyStore
from molecule.hybrid.link.outbound_addresses import hub_hops
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import (
    ACCEPTED_HELLOS,
    ONLY,
    UPLINK_DETAILS,
    VOTER_ADDRESSES,
    VoterAddress,
)
from molecule.hybrid.records import SITES
from molecule.model import errors
from molecule.model.hybrid.link_call_types import HUB, LinkMessage
from molecule.model.hybrid.link_messages import HELLO, Hello
from molecule.model.hybrid.site_token import SiteToken
from molecule.model.settings.hub_address import host_and_port
from molecule.vault.vault import Vault
from tests.adapters.hybrid.link_nodes import WHO, details, listening, until
from tests.connectors.programs import running
from tests.ports import free_port


async def replace_certificate(hub, site, *, issued_days_ago):
    public_key = tls._public_pem(
        tls.SiteCertificate.from_pem(details(site).certificate).certificate.public_key()
    )
    issued = datetime.now(UTC) - timedelta(days=issued_days_ago)
    old = tls.issue_site(
        (await hub_ca_and_addresses.load_authority(hub)).current,
        "east",
        public_key.decode(),
        issued,
    )
    await commit(site, UPLINK_DETAILS.put(ONLY, replace(details(site), certificate=old)))
    return old


async def test_both_sides_can_call_and_know_the_caller(hub, site):
    assert (await site.ask()).caller == "east"
    assert (await hub.ask("east")).caller == HUB
    status = hub.link_states.get("east")
    assert status.connected
    assert status.sent_bytes
    assert status.certificate_expires_at_ms == site.link_states.get(HUB).certificate_expires_at_ms


async def test_only_the_site_can_decrypt_a_value_and_only_for_its_purpose(hub, site):
    encrypted = site_encryption.encrypt(
        hub.records.get(SITES, "east").encryption_key, b"secret", "a"
    )
    assert await site_encryption.decrypt_at_site(site, encrypted, "a") == b"secret"
    for node, purpose in ((site, "b"), (hub, "a")):
        with pytest.raises(errors.CredentialUnavailable):
            await site_encryption.decrypt_at_site(node, encrypted, purpose)


async def test_no_record_holds_a_token_or_a_private_key_in_plain_text(start, hub):
    token, site = await hub.token("east"), start("site")
    await site.connect(token=token)
    stored = repr([node.state().access.kinds for node in (hub, site)])
    assert "BEGIN CERTIFICATE" in stored
    assert "PRIVATE KEY" not in stored
    assert SiteToken.decode(token).secret not in stored


async def test_a_token_survives_a_lost_reply_but_works_only_once(start, hub):
    token, site = await hub.token("east"), start("site")
    await dialler.enrol(SiteToken.decode(token))
    await site.connect(token=token)
    await site.connect(token=token)
    with pytest.raises(errors.TokenRefused, match="already used"):
        await start("other").connect(token=token)


async def test_wrong_and_expired_tokens_are_refused(start, hub):
    token, site = SiteToken.decode(await hub.token("east", lifetime_ms=-1)), start("site")
    with pytest.raises(errors.TokenRefused, match="wrong"):
        await site.connect(token=token.model_copy(update={"secret": "guess"}).encode())
    with pytest.raises(errors.TokenRefused, match="expired"):
        await site.connect(token=token.encode())
    assert site.uplink() is None


async def test_each_side_refuses_a_certificate_from_another_hub(start, hub, site):
    other = await listening(start("other", is_hub=True))
    foreign = await dialler.enrol(SiteToken.decode(await other.token("east")))
    with pytest.raises(errors.ForeignCertificate):
        await site.connect(addresses=[other.config.hub.address])

    context = tls.client_context(details(site).ca, foreign.certificate, foreign.tls_key)
    link, _ = await dialler.dial([hub.config.hub.address], context)
    async with connections.running(link, None):
        with pytest.raises(errors.Unavailable):
            await connections.call(link, HELLO, Hello(counter=9, nonce="a"))
    assert "east" not in hub.calls.links


async def test_dialling_moves_on_from_refusing_and_silent_addresses(hub, site, monkeypatch):
    monkeypatch.setattr(dialler, "_NEXT_ADDRESS_S", 0.01)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        ports = (free_port(), silent.getsockname()[1])
        addresses = [*(f"127.0.0.1:{port}" for port in ports), hub.config.hub.address]
        link, address = await dialler.dial(addresses, tls.client_context(details(site).ca))
    link.close("done")
    assert address == hub.config.hub.address


async def test_the_port_requires_tls_1_3(hub, site):
    context = tls.client_context(details(site).ca)
    context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1_2
    with pytest.raises(errors.HubUnreachable):
        await dialler.dial([hub.config.hub.address], context)


@pytest.mark.parametrize("has_certificate", [False, True])
async def test_nothing_else_can_be_called_before_a_link_is_accepted(hub, has_certificate):
    token = SiteToken.decode(await hub.token("east"))
    identity = await dialler.enrol(token)
    own = (identity.certificate, identity.tls_key) if has_certificate else ()
    link, _ = await dialler.dial(token.addresses, tls.client_context(token.ca, *own))
    async with connections.running(link, None):
        with pytest.raises(errors.LinkDown if has_certificate else errors.UnsupportedCall):
            await connections.call(link, WHO, LinkMessage())


async def test_removal_closes_the_link_and_a_new_site_of_that_name_does_not_revive_it(hub, site):
    link = hub.calls.links["east"]
    await hub.act("remove_site", "east")
    with pytest.raises(errors.LinkDown):
        await connections.call(link, WHO, LinkMessage())
    token = await hub.token("east")
    with pytest.raises(errors.SiteRevoked):
        await site.connect()
    await site.connect(token=token)


async def test_renewing_keeps_labels_and_revokes_the_old_certificate_on_use(start, hub, site):
    with pytest.raises(errors.AlreadyExists):
        await hub.token("east", renew=False)
    token = await hub.token("east")
    await site.connect()
    await start("replacement").connect(token=token)
    with pytest.raises(errors.SiteRevoked):
        await site.connect()
    assert (await hub.ask("east")).answered_by == "replacement"
    assert hub.records.get(SITES, "east").labels == {"region": "eu"}


async def test_a_site_must_disconnect_before_it_takes_another_name(hub, site):
    token = await hub.token("west")
    with pytest.raises(errors.Conflict, match="already site east"):
        await site.connect(token=token)
    await site.act("disconnect_site")
    await site.connect(token=token)
    assert (await site.ask()).caller == "west"


async def test_a_lost_welcome_is_not_a_clone_and_does_not_stop_a_renewal(hub, site):
    old, counter = await replace_certificate(hub, site, issued_days_ago=40), details(site).counter

    def lose_reply():
        if hub.records.get(ACCEPTED_HELLOS, "east").counter > counter:
            site.before_commit = lambda: None
            raise errors.NoLeader("the site lost its leader")

    site.before_commit = lose_reply
    with pytest.raises(errors.HubUnreachable):
        await site.connect()
    assert details(site).certificate == old
    await site.connect()
    assert details(site).counter == counter + 1
    new, old = (tls.SiteCertificate.from_pem(each) for each in (details(site).certificate, old))
    assert new.expires_at_ms > old.expires_at_ms
    await site.connect()


async def test_an_expired_certificate_names_the_way_back(hub, site):
    await replace_certificate(hub, site, issued_days_ago=400)
    with pytest.raises(errors.SiteCertificateExpired, match="site add east --renew"):
        await site.connect()
    assert hub.link_states.get("east").error_code == "site_certificate_expired"
    await site.connect(token=await hub.token("east"))


async def test_a_clone_is_refused_even_after_the_original_goes_offline(start, hub, site):
    link, counter, clone = hub.calls.links["east"], details(site).counter, start("clone")
    clone.restore(site.backup())
    clone.go_online()
    with pytest.raises(errors.SiteCloned, match="site add east --renew"):
        await clone.connect()
    assert hub.calls.links["east"] is link
    assert hub.link_states.get("east").error_code == "site_cloned"
    assert clone.link_states.get(HUB).error_code == "site_cloned"

    await until(lambda: hub.records.get(ACCEPTED_HELLOS, "east").counter > counter)
    await site.go_offline()
    with pytest.raises(errors.SiteRestored):
        await clone.connect()
    site.go_online()
    await site.connect()
    assert (await hub.ask("east")).answered_by == "original"


async def test_an_older_copy_cannot_catch_up_by_dialling_repeatedly(hub, site):
    backup = site.backup()
    await site.connect()
    await site.go_offline()
    site.restore(backup)
    site.go_online()
    for _ in range(3):
        with pytest.raises(errors.SiteRestored):
            await site.connect()
    await site.connect(token=await hub.token("east"))


async def test_a_restored_hub_accepts_its_sites(hub, site):
    backup = hub.backup()
    await site.connect()
    await site.connect()
    hub.restore(backup)
    await site.connect()
    assert not hub.link_states.get("east").error_code


async def test_rewrapped_keys_need_only_the_new_master_key(hub, site):
    new_key = new_master_key()
    site.key_file.write_text(new_key + site.key_file.read_text())
    stores = [KeyStore(node.records, node.vault) for node in (hub, site)]
    assert [await store.rewrap(ADMIN, 30) for store in stores] == [1, 3]
    site.key_file.write_text(new_key)
    await site.connect(token=await hub.token("east"))
    assert [await store.rewrap(ADMIN, 30) for store in stores] == [0, 0]


async def test_a_missing_master_key_is_reported(start, hub):
    token, site = await hub.token("east"), start("site")
    site.vault = hub.vault = Vault(None, node="n1")
    for attempt in (site.connect(token=token), hub.token("west")):
        with pytest.raises(errors.CredentialUnavailable, match="no master key"):
            await attempt


@pytest.mark.parametrize(("name", "labels"), [("hub", {}), ("East", {}), ("a", {"a b": "c"})])
async def test_invalid_names_and_labels_are_refused(hub, name, labels):
    with pytest.raises(errors.InvalidInput):
        await hub.token(name, labels=labels)


@pytest.mark.server
async def test_a_link_passes_through_tinyproxy_with_a_login(start, hub):
    def arguments(folder, port):
        (folder / "proxy.conf").write_text(
            f"Port {port}\nListen 127.0.0.1\nBasicAuth ada open-sesame\n"
            f"ConnectPort {host_and_port(hub.config.hub.address)[1]}\n"
        )
        return ["-d", "-c", str(folder / "proxy.conf")]

    async def accepts(port):
        _, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.close()
        return True

    token, site = await hub.token("east"), start("site")
    async with running("tinyproxy", "tinyproxy", arguments, accepts) as proxy:
        with pytest.raises(errors.HubUnreachable, match="refused the login") as refusal:
            await site.connect(token=token, proxy=f"http://ada:guess@127.0.0.1:{proxy.port}")
        assert "guess" not in refusal.value.message
        await site.connect(token=token, proxy=f"http://ada:open-sesame@127.0.0.1:{proxy.port}")
        assert (await hub.ask("east")).answered_by == "site"
        assert "sesame" not in repr(site.state().access.kinds)
    await until(lambda: not site.link_states.get(HUB).connected)


async def test_a_site_lists_its_hub_for_firewall_rules(site, hub):
    (hop,) = await hub_hops(site)
    assert (*hop.addresses, hop.port) == host_and_port(hub.config.hub.address)
    assert not hop.is_proxy
    assert await hub_hops(hub) == []


async def test_a_connected_site_learns_the_address_of_another_voter(hub, site):
    link, address = hub.calls.links["east"], f"127.0.0.1:{free_port()}"
    hub.voters = lambda: [hub.config.id, "late"]
    await commit(hub, VOTER_ADDRESSES.put("late", VoterAddress(address)))
    await until(lambda: address in details(site).addresses)
    assert set(details(site).addresses) == {address, hub.config.hub.address}
    assert hub.calls.links["east"] is link
