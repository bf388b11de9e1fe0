"""Sign-in against a real OpenLDAP server."""

import socket
from dataclasses import replace

import pytest

from molecule.model.errors import InvalidConfig
from molecule.model.settings.ldap_settings import LdapSettings
from molecule.node.access.ldap.connection import Connection, Entry
from molecule.node.access.ldap.directory import LdapDirectory
from tests.adapters.node.access import test_identity
from tests.adapters.node.access.test_sign_in import enroll, next_code
from tests.connectors import slapd_server
from tests.connectors.slapd_server import BASE, PASSWORD, settings

pytestmark = pytest.mark.server
gateway, node = test_identity.gateway, test_identity.node


@pytest.fixture
async def slapd(node):
    async with slapd_server.running() as server:
        node.restart(settings(server))
        yield server


async def test_groups_map_to_roles_over_start_tls_and_ldaps(node, slapd):
    assert (await node.send("GET /auth/methods", ""))["methods"] == ["password"]
    anna = (await node.sign_in("anna", PASSWORD))["token"]
    node.restart(settings(slapd, urls=(slapd.ldaps_url,)), local_sign_in=False)
    assert "(Night Shift)" in (await node.sign_in("bo", PASSWORD, status=403))["detail"]
    await node.send("POST /grants", anna, subject="group:Night Shift", role="viewer")
    caller = await node.send("GET /auth/whoami", (await node.sign_in("bo", PASSWORD))["token"])
    assert [role["role"] for role in caller["roles"]] == ["viewer"]


async def test_only_the_password_of_exactly_one_entry_signs_in(node, slapd):
    names = ("nobody", "twin", "search", "ann*", "anna)(uid=*", "anna\0", r"\61nna", "{dn}", " ")
    attempts = [("anna", "wrong"), ("anna", ""), *((name, PASSWORD) for name in names)]
    assert len({(await node.sign_in(*each, status=401))["detail"] for each in attempts}) == 1
    assert "exactly one" in (await node.sign_in("alias", PASSWORD, status=403))["detail"]
    await node.user("anna")
    await node.sign_in("anna", PASSWORD, status=401)
    await node.sign_in("anna ", PASSWORD, status=403)


async def test_every_spelling_of_a_name_shares_the_second_factor_and_the_throttle(node, slapd):
    secret, _ = await enroll(node, "anna", PASSWORD)
    assert (await node.sign_in(" ANNA ", PASSWORD, status=401))["code"] == "second_factor_required"
    session = await node.sign_in("anna ", PASSWORD, code=next_code(node, secret))
    assert (session["user"], session["provider"]) == ("anna", "ldap")
    await node.send("PUT /roles/helpdesk", permissions=["user.update"])
    await node.send("DELETE /totp/anna", await node.token("desk", role="helpdesk"), status=403)
    await node.send("DELETE /totp/anna")
    for spaces in range(6):
        await node.sign_in("anna" + " " * spaces, "wrong", status=401 if spaces < 5 else 429)


async def test_an_outage_is_reported_and_locks_nobody_out(node, slapd):
    anna, probes = (await node.sign_in("anna", PASSWORD))["token"], {}
    directory = LdapDirectory(settings(slapd), probes.__setitem__)
    await slapd.kill()
    for _ in range(6):
        problem = await node.sign_in("anna", PASSWORD, status=503)
        assert f"{slapd.url}: Connection refused" in problem["detail"]
    await directory.probe()
    assert probes == {slapd.url: False}
    await node.send("GET /auth/whoami", anna)
    await node.user("local")

    await slapd.start()
    await directory.probe()
    assert probes == {slapd.url: True}
    await node.sign_in("anna", PASSWORD)


async def test_a_dead_server_is_skipped_and_a_silent_one_times_out(node, slapd):
    with socket.socket() as other:
        other.bind(("127.0.0.1", 0))
        url = f"ldap://127.0.0.1:{other.getsockname()[1]}"
        node.restart(settings(slapd, urls=(url, slapd.url)))
        await node.sign_in("anna", PASSWORD)
        other.listen()
        node.restart(settings(slapd, urls=(url,), timeout_ms=100))
        assert "within 100 ms" in (await node.sign_in("anna", PASSWORD, status=503))["detail"]


async def test_a_wrong_setting_is_named(node, slapd):
    for changes, cause in (
        ({"ca": None}, "untrusted certificate"),
        ({"ca": str(slapd.folder / "absent")}, "`ldap.ca` cannot be read"),
        ({"start_tls": False}, "confidentiality required"),
        ({"bind_dn": f"cn=typo,{BASE}"}, "refuses `ldap.bind_dn`"),
        ({"bind_password": "env:NOT_SET"}, "`ldap.bind_password` is empty"),
        ({"group_base": f"ou=typo,{BASE}"}, f"below ou=typo,{BASE} failed: no such object"),
    ):
        node.restart(settings(slapd, **changes))
        assert cause in (await node.sign_in("anna", PASSWORD, status=503))["detail"]
    with pytest.raises(InvalidConfig, match=r"ldap\.user_filter"):
        node.restart(settings(slapd, user_filter="(&(uid={user})"))
    with pytest.raises(ValueError, match="unencrypted"):
        LdapSettings(urls=("ldap://directory.test",), start_tls=False, user_base=BASE)


async def test_the_filters_for_active_directory_are_well_formed(slapd):
    probes = {}
    await LdapDirectory(settings(slapd, kind="active_directory"), probes.__setitem__).probe()
    assert probes == {slapd.url: True}


async def test_active_directory_names_with_a_domain(node, slapd, monkeypatch):
    schema = settings(slapd).search_schema._asdict()
    node.restart(settings(slapd, kind="active_directory", **schema))
    for name in (r"EXAMPLE\Anna", "anna@Example.test", r"example.test\anna"):
        assert (await node.sign_in(name, PASSWORD))["user"] == "anna"
    search = Connection.search

    def with_netbios_name(self, base, where, attribute):
        if attribute == "msDS-PrincipalName":
            return [Entry(base, [r"CORP\Anna"])]
        return search(self, base, where, attribute)

    monkeypatch.setattr(Connection, "search", with_netbios_name)
    assert (await node.sign_in(r"corp\anna", PASSWORD))["user"] == "anna"
    for name in (r"EXAMPLE\anna", "anna@other.test", "anna@corp", r"\anna", "anna@"):
        await node.sign_in(name, PASSWORD, status=401)
    await node.sign_in("anna", "wrong", status=429)


async def test_a_password_that_must_be_changed_is_explained(node, slapd, monkeypatch):
    exchange = Connection._exchange

    def with_cause(self):
        result, entries = exchange(self)
        return replace(result, diagnostics_message="AcceptSecurityContext error, data 773"), entries

    monkeypatch.setattr(Connection, "_exchange", with_cause)
    assert "must be changed" in (await node.sign_in("anna", "initial", status=403))["detail"]
