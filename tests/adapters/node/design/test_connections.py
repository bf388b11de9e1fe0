"""Deploying, testing and authorizing one connection through the API."""

import base64
import os
import socket
from functools import partial

import pytest
from aiohttp import ThreadedResolver, web
from aiohttp.test_utils import TestServer

from molecule.access.grants import Right
from molecule.access.policy import ADMIN
from molecule.cluster.state.records.credential import CredentialName
from molecule.cluster.views import credential_views
from molecule.design import tasks
from molecule.design.live.connections import LiveServices
from molecule.model.operations.declaration.base import ActionOperation, ReadOperation
from molecule.model.schemas.design.connections import ChangedConnection
from molecule.model.schemas.design.live_results import CheckedConnection
from molecule.model.settings.outbound_list import OutboundList
from molecule.node.actions.resources import outbound_lists
from molecule.node.actions.resources.credentials import CredentialActions
from molecule.node.operation_handlers import find_handlers
from molecule.node.wiring.connections import build_connection_handlers
from molecule.vault.vault import Vault
from molecule.worker.security.credential_store import Credentials
from tests.adapters.node.access.callers import user
from tests.adapters.node.deployment_site import DESK, FILES, ORDERS
from tests.adapters.node.one_node import WITHIN_S
from tests.components import postgresql_server

SECRET = "the-key-of-the-shop"
API_KEY = "auth: {type: api_key}\n"
OAUTH2 = "auth: {type: oauth2.refresh_token, client: console, scope: read, as: form}\n"
GRANT = {"code": "c1", "verifier": "v" * 43, "redirect_uri": "https://console.invalid/back"}


@pytest.fixture
def credentials(api, gateway, tmp_path, monkeypatch):
    """Add the handlers, and return the credentials of the worker."""
    node, site = api.node, api.site
    (tmp_path / "key").write_bytes(base64.b64encode(os.urandom(32)))
    vault = Vault(f"file:{tmp_path / 'key'}", node="n1")
    actions = CredentialActions(
        vault=vault, forwarder=node.forwarder, state=lambda: node.state, limits=node.limits
    )
    worker = Credentials(vault)
    monkeypatch.setattr(tasks, "run", partial(tasks.run, services=LiveServices(worker)))

    async def ask_worker(request):
        worker.put(
            "dev", credential_views.encrypted_for_workers(node.state, "dev").SerializeToString()
        )
        return await site.ask_worker(request)

    owners = build_connection_handlers(
        state=lambda: node.state,
        ask_worker=ask_worker,
        sources=site.sources,
        deployed=site.deployed,
        deployer=site.deploy,
        credentials=actions,
    )
    gateway.service._queries.handlers |= find_handlers(ReadOperation, owners)
    gateway.service._actions.handlers |= find_handlers(
        ActionOperation, (*owners, actions, site.deploy)
    )
    return worker


@pytest.fixture(autouse=True)
async def _key(api, credentials, monkeypatch):
    await api("PUT credentials/dev/key", {"value": SECRET})
    resolve = socket.getaddrinfo

    def only_loopback(host, *arguments, **options):
        if host != "127.0.0.1":
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return resolve(host, *arguments, **options)

    monkeypatch.setattr(socket, "getaddrinfo", only_loopback)
    monkeypatch.setattr("aiohttp.connector.DefaultResolver", ThreadedResolver)


@pytest.fixture
async def shop():
    """Respond with the status in the path if the key is right, and issue tokens."""
    seen = []

    async def handle(request):
        seen.append(dict(await request.post()))
        if request.path != "/token":
            is_known = request.headers.get("X-API-Key") == SECRET
            return web.Response(status=int(request.path[1:]) if is_known else 401)
        if seen[-1]["code"] == "used":
            return web.json_response({"error": "invalid_grant"}, status=400)
        refresh = {} if seen[-1]["code"] == "online" else {"refresh_token": "refresh-1234"}
        return web.json_response({"access_token": "access-1234", **refresh})

    application = web.Application()
    application.router.add_route("*", "/{rest:.*}", handle)
    async with TestServer(application) as server:
        server.seen, server.url = seen, f"http://127.0.0.1:{server.port}"
        yield server


def files_of(address, shared="", *, name="shop", connector="http"):
    return {
        f"connections/{name}.yaml": f"connection: {name}\nconnector: {connector}\n{shared}",
        "environments/dev.yaml": f"environment: dev\nconnections:\n  {name}: {{{address}}}\n",
    }


def keyed(url, credential="key"):
    return files_of(f"base_url: '{url}', credential: {credential}, proxy: none", API_KEY)


async def check(api, files):
    return await api("POST connections/dev/shop/check", {"files": files}, model=CheckedConnection)


async def stored_files(api):
    return (await api("GET environments/dev/connections"))["files"]


async def allow_nothing(api):
    await api.site.records.commit(
        ADMIN, [outbound_lists._LISTS.put("dev", OutboundList())], within_s=WITHIN_S
    )


def account(shop):
    address = (
        f"base_url: '{shop.url}', token_url: '{shop.url}/token', credential: key, proxy: none, "
        "refresh_token: grant, authorization_url: 'https://login.invalid/authorize'"
    )
    return {"connection": "shop", "files": files_of(address, OAUTH2), **GRANT}


async def test_a_connection_exists_before_any_process_and_a_process_can_use_it(api):
    files = files_of("base_url: 'https://desk.invalid'", name="desk")
    assert await stored_files(api) == {}

    await api("PUT connections/dev/desk", {"files": files, "is_new": True}, model=ChangedConnection)
    await api("PUT connections/dev/desk", {"files": files, "is_new": True}, status=409)
    assert (await stored_files(api))["connections/desk.yaml"] == DESK
    process = {"files": {"processes/orders.yaml": ORDERS}}
    await api("POST apply?environment=dev&process=orders", process)

    refused = await api("DELETE connections/dev/desk", status=409)
    assert "used by orders" in refused["detail"]


async def test_an_unused_connection_survives_other_deployments_until_it_is_deleted(api):
    await api.site.apply()
    await api("PUT connections/dev/shop", {"files": keyed("https://shop.invalid")})

    await api("POST apply?environment=dev&process=greet", {"files": FILES})
    exported = (await api("GET environments/dev/files"))["files"]
    digest = api.node.state.environments["dev"].digest
    await api.site.apply_files(exported)

    assert "api_key" in exported["connections/shop.yaml"]
    assert api.node.state.environments["dev"].digest == digest
    await api("DELETE connections/dev/shop", model=ChangedConnection)
    assert "shop" not in str(await stored_files(api))
    await api("DELETE connections/dev/shop", status=404)


async def test_a_used_connection_changes_only_in_the_environment(api):
    versions = await api.site.apply()
    moved = "base_url: 'https://new.invalid', credential: key"

    changed_file = {"files": files_of(moved, API_KEY, name="desk")}
    refused = await api("PUT connections/dev/desk", changed_file, status=409)
    overridden = files_of(f"{moved}, auth: {{type: bearer}}", name="desk")
    await api("PUT connections/dev/desk", {"files": overridden})

    assert "under connections.desk" in refused["detail"]
    assert "new.invalid" in (await stored_files(api))["environments/dev.yaml"]
    active = api.node.state.deployed_in("dev")
    assert {each.process: each.version for each in active} == versions
    assert api.node.state.deployments["dev", "orders"].trigger_on


@pytest.mark.parametrize(
    ("files", "reason"),
    [
        (files_of("base_url: 'https://shop.invalid'", API_KEY), "requires a credential"),
        (files_of(""), "base_url is missing"),
        (files_of("", name="other"), "send connections/shop.yaml"),
        (keyed("https://shop.invalid") | {"processes/p.yaml": ""}, "send connections/shop.yaml"),
    ],
)
async def test_an_invalid_connection_is_not_deployed(api, files, reason):
    refused = await api("PUT connections/dev/shop", {"files": files}, status=400)
    assert reason in refused["detail"]
    assert await stored_files(api) == {}


async def test_an_approval_rule_holds_the_change_and_stops_its_test(api, shop):
    await api.site.apply()
    await api("POST environments/dev/promotion-rule", {"approval": True})
    body = {"files": keyed(f"{shop.url}/200")}

    await api("POST connections/dev/shop/check", body, status=409)
    await api("POST credentials/dev/grant/authorize", account(shop), status=409)
    pending = await api("PUT connections/dev/shop", body, actor=user("designer"), status=409)

    assert (pending["code"], shop.seen) == ("approval_required", [])
    assert "connections/shop.yaml" not in await stored_files(api)
    await api(f"POST promotions/{pending['promotion']}/approve", {})
    assert "connections/shop.yaml" in await stored_files(api)


async def test_requests_for_different_connections_do_not_outdate_each_other(api):
    async def request(name, host):
        body = {"files": files_of(f"base_url: https://{host}.invalid", name=name)}
        pending = await api(f"PUT connections/dev/{name}", body, actor=user("designer"), status=409)
        return f"promotions/{pending['promotion']}"

    await api.site.apply()
    await api("POST environments/dev/promotion-rule", {"approval": True})
    shop, rival = await request("shop", "one"), await request("shop", "two")
    bank = await request("bank", "three")
    await api(f"POST {shop}/approve", {})

    shown = await api(f"GET {bank}")
    assert shown["status"] == "pending"
    assert "three.invalid" in shown["diff"]
    assert "shop" not in shown["diff"]
    await api(f"POST {bank}/approve", {})
    stored = await stored_files(api)
    assert {"connections/shop.yaml", "connections/bank.yaml"} <= stored.keys()
    assert all(f"{host}.invalid" in stored["environments/dev.yaml"] for host in ("one", "three"))
    refusal = await api(f"POST {rival}/approve", {}, status=409)
    assert "outdated, because connection shop of dev changed" in refusal["detail"]


async def test_a_request_does_not_show_an_existing_connection_as_new(api):
    await api.site.apply()
    await api("POST environments/dev/promotion-rule", {"approval": True})
    second = ORDERS.replace("orders", "returns")
    body = {"files": FILES | {"processes/returns.yaml": second}}
    pending = await api("POST apply?environment=dev", body, status=409)

    diff = (await api(f"GET promotions/{pending['promotion']}"))["diff"]
    assert "processes/returns.yaml" in diff
    assert "connections/desk.yaml" not in diff


async def test_a_designer_needs_no_approval_in_the_only_environment(api):
    async def needing_approval(actor):
        listed = (await api("GET environments", actor=actor))["items"]
        return {each["environment"] for each in listed if each["needs_approval"]}

    (only,) = api.node.state.environments
    await api(f"POST environments/{only}/promotion-rule", {"deployer": True})
    assert await needing_approval(user("designer")) == set()
    await api("POST environments", {"environment": "live", "kind": "production"})
    await api("POST environments", {"environment": "play", "kind": "development"})
    assert await needing_approval(user("designer")) == {only, "live"}
    assert await needing_approval(ADMIN) == set()


@pytest.mark.parametrize("caller", [user("operator"), user("deployer", "dev", "orders")])
async def test_only_a_caller_who_could_deploy_it_sends_a_credential(api, shop, caller):
    await api.site.apply()
    body = {"files": keyed(f"{shop.url}/200")}

    await api("POST connections/dev/shop/check", body, actor=caller, status=403)
    await api("PUT connections/dev/shop", body, actor=caller, status=403)
    await api("POST credentials/dev/grant/authorize", account(shop), actor=caller, status=403)

    assert shop.seen == []


async def test_the_allow_list_stops_a_test_a_deployment_and_an_authorization(api, shop):
    await allow_nothing(api)
    files = keyed(f"{shop.url}/200")

    checked = await check(api, files)
    deployed = await api("PUT connections/dev/shop", {"files": files}, status=400)
    authorized = await api("POST credentials/dev/grant/authorize", account(shop), status=400)

    assert (checked["failed_stage"], shop.seen) == ("allow_list", [])
    assert "allow list" in deployed["detail"]
    assert "allow list" in authorized["detail"]


async def test_each_failure_of_an_api_is_named_by_its_stage(api, shop):
    await api("PUT credentials/dev/wrong", {"value": "another-key"})
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        cases = [
            (keyed(f"{shop.url}/200"), "ok", None, ["dns", "tcp", "sign_in"]),
            (keyed(f"{shop.url}/404"), "unconfirmed", None, ["dns", "tcp"]),
            (keyed(f"{shop.url}/503"), "failed", None, ["dns", "tcp"]),
            (keyed(f"{shop.url}/403"), "failed", "permission", ["dns", "tcp"]),
            (keyed(f"{shop.url}/200", "wrong"), "failed", "sign_in", ["dns", "tcp"]),
            (keyed(f"https://127.0.0.1:{shop.port}"), "failed", "tls", ["dns", "tcp"]),
            (keyed(f"http://127.0.0.1:{unused.getsockname()[1]}"), "failed", "tcp", ["dns"]),
            (keyed("https://shop.invalid"), "failed", "dns", []),
            (keyed(f"{shop.url}/200", "unset"), "failed", "settings", []),
            (keyed("shop"), "failed", "settings", []),
        ]
        for files, *expected in cases:
            result = await check(api, files)
            assert [result["status"], result["failed_stage"], result["passed"]] == expected, result
            assert bool(result["next_step"]) == (result["status"] != "ok")
            assert SECRET not in str(result)


@pytest.mark.server
async def test_each_failure_of_a_database_is_named_by_its_stage(api):
    async with postgresql_server.running() as server:
        await server.run(f"CREATE USER anna PASSWORD '{SECRET}'", "CREATE DATABASE closed")
        await server.run("REVOKE CONNECT ON DATABASE closed FROM PUBLIC")
        for login, database, tls, stage in [
            ("anna", "postgres", "prefer", None),
            ("postgres", "postgres", "prefer", "sign_in"),
            ("anna", "closed", "prefer", "permission"),
            ("anna", "absent", "prefer", "settings"),
            ("anna", "postgres", "verify", "tls"),
        ]:
            url = f"postgresql://{login}@127.0.0.1:{server.port}/{database}"
            address = f"url: '{url}', password: key, tls: {tls}"
            result = await check(api, files_of(address, connector="sql"))
            assert (result["failed_stage"], result["status"] == "ok") == (stage, not stage), result


async def test_a_code_is_exchanged_and_its_refresh_token_is_only_stored(api, shop, credentials):
    stored = await api("POST credentials/dev/grant/authorize", account(shop))

    assert shop.seen == [
        {
            "grant_type": "authorization_code",
            "code": "c1",
            "code_verifier": GRANT["verifier"],
            "redirect_uri": GRANT["redirect_uri"],
            "client_id": "console",
            "client_secret": SECRET,
        }
    ]
    assert "1234" not in str({**stored, "master_key": ""})
    update = credential_views.encrypted_for_workers(api.node.state, "dev")
    credentials.put("dev", update.SerializeToString())
    assert credentials.value("dev", "shop", "grant") == "refresh-1234"


async def test_an_odata_connection_redeems_a_code_without_pkce(api, shop):
    body = account(shop)
    body["files"] = {
        name: text.replace("connector: http", "connector: odata").replace(
            "client:", "pkce: false, client:"
        )
        for name, text in body["files"].items()
    }
    await api("POST credentials/dev/grant/authorize", body)
    assert "connector: odata" in body["files"]["connections/shop.yaml"]
    assert [(form["code"], "code_verifier" in form) for form in shop.seen] == [("c1", False)]


@pytest.mark.parametrize(
    ("code", "reason"), [("used", "connect again"), ("online", "offline_access")]
)
async def test_a_failed_exchange_stores_nothing(api, shop, code, reason):
    body = account(shop) | {"code": code}
    refused = await api("POST credentials/dev/grant/authorize", body, status=400)
    assert reason in refused["detail"]
    assert CredentialName("dev", "grant") not in api.node.state.credentials


@pytest.mark.parametrize("path", ["connections/shop.yaml", "connections/moved/shop.yaml"])
async def test_replacing_the_file_of_an_unused_connection_is_drift(api, path):
    await api.site.apply()
    await api("PUT connections/dev/shop", {"files": keyed("https://shop.invalid")})
    exported = (await api("GET environments/dev/files"))["files"]
    changed = dict(exported)
    changed[path] = changed.pop("connections/shop.yaml").replace("api_key", "bearer")

    async def drift(files):
        plan = await api("POST apply/plan?environment=dev", {"files": files})
        assert plan["changes"] == bool(plan["drift"])
        return plan["drift"]

    (found,) = await drift(changed)
    assert (found["kind"], found["name"]) == ("connection", "connections/shop.yaml")
    assert "+auth: {type: bearer}" in found["diff"]
    assert await drift(exported) == []
    await api("POST apply?environment=dev&refuse_drift=true", {"files": changed}, status=409)
    applied = await api("POST apply?environment=dev", {"files": changed})
    assert "replaced connections/shop.yaml" in applied["warnings"][-1]
    assert "bearer" in (await stored_files(api))[path]


async def test_replacing_a_stored_file_needs_the_permission_to_use_its_connection(api):
    await api.site.apply()
    await api("PUT connections/dev/shop", {"files": keyed("https://shop.invalid")})
    files = (await api("GET environments/dev/files"))["files"]
    caller = user("viewer", "dev", "*", Right(("process.*",), "dev"))
    await api("POST apply?environment=dev", {"files": files}, actor=caller)

    files["connections/shop.yaml"] = files["connections/shop.yaml"].replace("api_key", "bearer")
    await api("POST apply?environment=dev", {"files": files}, actor=caller, status=403)
