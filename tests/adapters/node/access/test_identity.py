"""Users, API tokens and sessions, from the HTTP API down to a state machine in this process."""

import asyncio
import base64
import hashlib
import tempfile
from pathlib import Path
from types import SimpleNamespace

import httpx2
import orjson
import pytest

from molecule.access import policy
from molecule.access.grants import Grant, Resource
from molecule.api.application import build
from molecule.api.http.problem_details import problem_from_error
from molecule.api.middleware.session_cookie import COOKIE, CSRF_HEADER
from molecule.config import Limits
from molecule.model.errors import Forbidden, NoLeader, Overloaded, Unauthenticated
from molecule.model.operations.declaration.base import ReadOperation
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.access.api_call import ApiCall
from molecule.node.access.authorizer import Authorizer
from molecule.node.access.identity import throttle, tokens
from molecule.node.access.identity.session_store import SESSION_LIFETIME_MS
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.request_guard import RequestGuard
from molecule.node.access.rights_directory import GRANTS, RightsDirectory, grant_name
from molecule.node.actions.router import ActionRouter
from molecule.node.operation_handlers import find_handlers
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.node.wiring.identity import build_identity
from molecule.node.wiring.roles import build_role_handlers
from molecule.vault.vault import Vault
from molecule.wire.v1 import door_pb2 as d
from tests.fakes.raft_view import FakeRaftView
from tests.unit.cluster.builders import Replica

ADMIN = "the-admin-token"
PASSWORD = "correct horse"
MASTER_KEY = base64.b64encode(b"1" * 32).decode()


class Node:
    """The identity components on one replica. It is also the gateway's node client."""

    def __init__(self):
        self.replica = Replica()
        self.age_s, self.barriers, self.is_cut_off = 0.0, 0, False
        self.http = None
        self.csrf_refusals = []
        self.restart()

    def restart(self, ldap=None, **security):
        """Build the components again with these settings. Only the replica is kept."""
        state, now_ms = (lambda: self.replica.state), (lambda: self.replica.at_ms)
        records = self.records = RecordStore(state, self, now_ms)
        rights, barrier = RightsDirectory(records), ReadBarrier(self._catch_up, 60)
        self.vault, self.ldap_probes = Vault("env:TEST_MASTER_KEY", node="n1"), {}
        with tempfile.NamedTemporaryFile(buffering=0) as digest:
            digest.write(hashlib.sha256(ADMIN.encode()).hexdigest().encode())
            identity = self.identity = build_identity(
                admin_token_file=Path(digest.name),
                state=state,
                records=records,
                rights=rights,
                barrier=barrier,
                freshness=FakeRaftView().freshness(),
                age_s=lambda: self.age_s,
                security=SecuritySettings(**security),
                vault=self.vault,
                ldap=ldap,
                on_ldap_probe=self.ldap_probes.__setitem__,
                now_ms=now_ms,
            )
        self.directory, self.sessions = identity.directory, identity.sessions
        owners = identity.handlers + build_role_handlers(records, rights, self.directory)
        self._authenticator = identity.authenticator
        self._guard = RequestGuard(self._authenticator, Authorizer())
        self._actions = ActionRouter(owners, barrier=barrier, read=None)
        self._reads = find_handlers(ReadOperation, owners)

    async def _catch_up(self):
        self.barriers += 1
        await asyncio.sleep(0)
        if self.is_cut_off:
            raise NoLeader("no leader")

    async def propose_with_retry(self, commands, **_options):
        return SimpleNamespace(outcomes=self.replica.commit(*commands).outcomes)

    async def read(self, request, **_options):
        if request.resource == "csrf_check":
            self.csrf_refusals.append((request.credentials.bearer, request.id))
            raise Forbidden("recorded")
        handler, query = self._reads[request.resource], dict(request.query)
        call = ApiCall(handler.operation, request.id, query, request.credentials)
        view = await self._guard.run(call, lambda _: handler.method(request.id, query))
        return d.ReadReply(json=orjson.dumps(view))

    async def act(self, request, **_options):
        operation = self._actions.handlers[request.action].operation
        call = ApiCall(operation, request.id, {}, request.credentials)
        view = await self._guard.run(call, lambda actor: self._actions.act(actor, request))
        return d.ReadReply(json=orjson.dumps(view))

    async def wait_for(self, request, **_options):
        policy.require_signed_in(await self.actor(request.credentials.bearer))

    async def actor(self, secret):
        return await self._authenticator.authenticate(d.Credentials(bearer=secret))

    async def send(self, request, secret=ADMIN, *, status=200, **body):
        method, path = request.split()
        headers = {"authorization": f"Bearer {secret}"} if secret else {}
        response = await self.http.request(method, path, json=body or None, headers=headers)
        assert response.status_code == status, response.text
        return response.json()

    async def token(self, name, secret=ADMIN, **scope):
        return (await self.send("POST /tokens", secret, name=name, **scope))["token"]

    async def sign_in(self, user, password=PASSWORD, status=200, **more):
        body = {"user": user, "password": password, "cookie": False, **more}
        return await self.send("POST /auth/login", "", status=status, **body)

    async def user(self, name, **scope):
        await self.send("POST /users", name=name, password=PASSWORD, **scope)
        return (await self.sign_in(name))["token"]

    async def refuses(self, secret):
        return (await self.send("GET /auth/whoami", secret, status=401))["detail"]


@pytest.fixture(scope="module")
def gateway():
    """One application for all tests, because building it is slow."""
    client = SimpleNamespace()
    return client, build(client, Limits())


@pytest.fixture
async def node(gateway, monkeypatch):
    monkeypatch.setenv("TEST_MASTER_KEY", MASTER_KEY)
    (client, app), node = gateway, Node()
    client.read, client.act, client.wait_for = node.read, node.act, node.wait_for
    transport = httpx2.ASGITransport(app=app)
    async with httpx2.AsyncClient(transport=transport, base_url="https://n1.test/api/v1") as http:
        node.http = http
        yield node


async def test_a_token_has_only_its_scope_until_it_expires(node):
    scope = {"role": "launcher", "environment": "prod", "process": "orders-*"}
    secret = await node.token("ci", lifetime_ms=1_000, **scope)
    actor = await node.actor(secret)
    assert policy.allows(actor, "execution.submit", Resource("prod", "orders-eu"))
    assert not policy.allows(actor, "execution.submit", Resource("prod", "payroll"))
    assert not policy.allows(actor, "execution.submit", Resource("dev", "orders-eu"))
    assert not policy.allows(actor, "process.apply", Resource("prod", "orders-eu"))
    await node.send("POST /tokens", name="ci", role="viewer", status=409)

    node.replica.at_ms += 1_000
    assert await node.refuses(secret) == "the API token ci has expired"
    assert [item["state"] for item in (await node.send("GET /tokens"))["items"]] == ["expired"]
    await node.token("ci", role="viewer")
    assert "revoked" in await node.refuses(secret)


async def test_one_user_cannot_use_up_the_token_records(node, monkeypatch):
    monkeypatch.setattr(tokens, "TOKENS_PER_USER_MAX", 1)
    anna = await node.user("anna", role="viewer")
    await node.token("ci", role="viewer")
    await node.token("first", anna, role="viewer")
    refused = await node.send("POST /tokens", anna, name="second", role="viewer", status=409)
    assert "molecule token revoke" in refused["detail"]
    await node.send("DELETE /tokens/first", anna)
    await node.token("second", anna, role="viewer")


async def test_no_secret_is_stored_or_shown_again(node):
    secrets = [await node.user("anna"), await node.token("ci", role="viewer"), PASSWORD]
    shown = [await node.send(f"GET /{path}") for path in ("tokens", "sessions", "users/anna")]
    stored = repr(node.replica.state.access)
    assert "$argon2id$" in stored
    assert "argon2" not in repr(shown)
    assert not any(secret in stored + repr(shown) for secret in secrets)


@pytest.mark.parametrize(
    ("path", "body", "message"),
    [
        ("tokens", {"name": "admin", "role": "viewer"}, "reserved"),
        ("tokens", {"name": "a/b", "role": "viewer"}, "not a valid token name"),
        ("tokens", {"name": "ci", "role": "viwer"}, "did you mean viewer"),
        (
            "tokens",
            {"name": "ci", "role": "viewer", "environment": ""},
            "write a name, or a pattern",
        ),
        ("users", {"name": "admin", "password": PASSWORD}, "reserved"),
        ("users", {"name": "bo", "password": "short"}, "at least 8 characters"),
        ("users", {"name": "bo", "password": PASSWORD, "environment": "prod"}, "name the role"),
    ],
)
async def test_bad_input_changes_nothing(node, path, body, message):
    assert message in (await node.send(f"POST /{path}", status=400, **body))["detail"]
    assert node.replica.state.access.kinds == {}


async def test_a_token_is_never_more_powerful_than_its_creator(node):
    anna = await node.user("anna", role="admin", environment="dev")
    await node.send("POST /tokens", anna, name="ci", role="viewer", status=403)
    secret = await node.token("ci", anna, role="admin", environment="dev")
    await node.send("POST /tokens", secret, name="x", role="viewer", environment="dev", status=403)
    assert policy.allows(await node.actor(secret), "process.apply", Resource("dev"))

    deletion = GRANTS.delete(grant_name(Grant("user:anna", "admin", "dev")))
    await node.records.commit(policy.ADMIN, [deletion], within_s=60)
    assert not policy.allows(await node.actor(secret), "process.apply", Resource("dev"))


async def test_users_see_and_revoke_only_their_own_credentials(node):
    anna, bo = await node.user("anna", role="admin", environment="dev"), await node.user("bo")
    secret = await node.token("ci", anna, role="viewer", environment="dev")
    (session,) = (await node.send("GET /sessions", anna))["items"]
    assert (await node.send("GET /tokens", bo))["items"] == []
    await node.send("DELETE /tokens/ci", bo, status=403)
    await node.send(f"DELETE /sessions/{session['session']}", bo, status=403)
    await node.send("PUT /users/anna/password", bo, password=PASSWORD, status=403)

    await node.send("DELETE /tokens/ci", anna)
    await node.send(f"DELETE /sessions/{session['session']}", anna)
    assert "revoked" in await node.refuses(secret)
    assert "sign in again" in await node.refuses(anna)


async def test_a_stale_replica_catches_up_or_refuses_all_but_the_admin_token(node):
    secret = await node.token("ci", role="viewer")
    node.barriers = 0
    assert await node.actor(secret) is await node.actor(secret)
    assert node.barriers == 0

    node.age_s = 1.6
    await asyncio.gather(*(node.actor(secret) for _ in range(50)))
    assert 1 <= node.barriers <= 2

    node.is_cut_off = True
    with pytest.raises(NoLeader, match="use the admin token"):
        await node.actor(secret)
    assert await node.actor(ADMIN) == policy.ADMIN


async def test_failed_sign_ins_look_alike_are_throttled_and_replicate_nothing(node):
    await node.user("anna")
    await node.user("bo")
    await node.send("POST /users/bo/disable")
    index = node.replica.state.index
    failures = [await node.sign_in(name, status=401) for name in ("bo", "nobody")]
    failures += [await node.sign_in("anna", "guess", status=401) for _ in range(5)]
    assert len({failure["detail"] for failure in failures}) == 1
    problem = await node.sign_in("anna", status=429)
    assert ("300 seconds" in problem["detail"], problem["retry_after_ms"]) == (True, 300_000)
    assert node.replica.state.index == index

    node.replica.at_ms += throttle.WINDOW_MS
    await node.sign_in("Anna")


@pytest.mark.parametrize(
    ("attempt", "limit"),
    [
        (lambda number: ("anna", f"10.0.0.{number}"), throttle.FAILURES_PER_USER),
        (lambda number: (f"user{number}", "10.0.0.1"), throttle.FAILURES_PER_ADDRESS),
    ],
)
def test_spreading_guesses_over_users_or_addresses_is_throttled(attempt, limit):
    limiter = throttle.SignInThrottle()
    for number in range(limit):
        limiter.admit(*attempt(number), 0)
    with pytest.raises(Overloaded):
        limiter.admit(*attempt(limit), 0)
    limiter.admit("bo", "10.0.1.1", 0)


def test_retry_after_agrees_with_the_message():
    limiter = throttle.SignInThrottle()
    for _ in range(throttle.FAILURES_PER_USER_AND_ADDRESS):
        limiter.admit("anna", "a", 0)
    with pytest.raises(Overloaded, match="in 200 seconds") as raised:
        limiter.admit("anna", "a", 100_500)
    assert problem_from_error(raised.value).headers()["retry-after"] == "200"


async def test_a_new_password_ends_sessions_but_not_tokens(node):
    anna = await node.user("anna", role="admin")
    secret = await node.token("ci", anna, role="viewer")
    await node.send("PUT /users/anna/password", anna, password="new password", status=403)
    change = {"password": "new password", "current_password": PASSWORD}
    await node.send("PUT /users/anna/password", anna, **change)
    await node.refuses(anna)
    await node.sign_in("anna", status=401)
    await node.sign_in("anna", "new password")
    assert (await node.send("GET /auth/whoami", secret))["owner"] == "user:anna"


async def test_disabling_and_deleting_end_credentials_but_keep_an_admin(node):
    anna = await node.user("anna", role="admin")
    secret = await node.token("ci", anna, role="viewer")
    await node.send("POST /users/anna/disable", status=409)
    await node.user("bo", role="admin")
    await node.send("POST /users/anna/disable")
    await node.send("DELETE /users/bo", status=409)
    assert len((await node.send("POST /users/anna/enable"))["roles"]) == 1
    await node.refuses(anna)
    await node.refuses(secret)

    anna = (await node.sign_in("anna"))["token"]
    await node.send("DELETE /users/anna")
    await node.refuses(anna)
    assert (await node.send("POST /users", name="anna", password=PASSWORD))["roles"] == []


@pytest.mark.parametrize("has_single_sign_on", [False, True])
async def test_a_grant_to_an_unknown_user_warns_and_makes_no_admin(node, has_single_sign_on):
    node.directory.has_single_sign_on = has_single_sign_on
    await node.user("anna", role="admin")
    typo = {"subject": "user:bob", "role": "admin"}
    planned = await node.send("POST /role-definitions", grants=[typo], plan=True)
    (warning,) = (await node.send("POST /grants", **typo))["warnings"]
    assert warning.startswith("there is no local user bob")
    assert planned["warnings"] == [warning]
    await node.send("POST /grants/revoke", subject="user:anna", role="admin", status=409)
    await node.send("DELETE /users/anna", status=409)

    if has_single_sign_on:
        await node.sessions.create("bob", provider="oidc", within_s=60)
    else:
        await node.user("bob", keep_grants=True)
    assert "warnings" not in await node.send("POST /grants", **typo)
    await node.send("DELETE /users/anna")


async def test_a_group_is_an_admin_only_with_single_sign_on(node):
    await node.user("anna", role="admin")
    await node.send("POST /grants", subject="group:ops", role="admin")
    await node.send("DELETE /users/anna", status=409)
    node.directory.has_single_sign_on = True
    await node.send("DELETE /users/anna")


async def test_a_user_of_a_custom_role_creates_tokens_within_it(node):
    await node.send("PUT /roles/reader", permissions=["execution.read"])
    bo = await node.user("bo", role="reader", environment="dev")
    secret = await node.token("ci", bo, role="reader", environment="dev")
    assert policy.allows(await node.actor(secret), "execution.read", Resource("dev"))
    await node.send("POST /tokens", bo, name="x", role="reader", status=403)
    await node.send("POST /tokens", bo, name="x", role="viewer", environment="dev", status=403)


async def test_a_new_user_gets_earlier_grants_only_on_request(node):
    await node.send("POST /grants", subject="user:bo", role="admin")
    await node.send("POST /grants", subject="user:bo", role="viewer", environment="dev")
    user = {"name": "bo", "password": PASSWORD, "role": "operator"}
    refused = await node.send("POST /users", **user, status=409)
    assert "would get: admin, viewer (environment dev)." in refused["detail"]
    await node.send("GET /users/bo", status=404)
    created = await node.send("POST /users", **user, keep_grants=True)
    assert {each["role"] for each in created["roles"]} == {"admin", "viewer", "operator"}


async def test_an_earlier_grant_that_the_request_repeats_is_no_obstacle(node):
    await node.send("POST /grants", subject="user:bo", role="viewer")
    user = {"name": "bo", "password": PASSWORD, "role": "viewer"}
    await node.send("POST /users", **user, environment="dev", status=409)
    assert len((await node.send("POST /users", **user))["roles"]) == 1


async def test_sign_in_is_possible_with_a_user_or_single_sign_on(node):
    await node.token("ci", role="viewer")
    assert not node.directory.has_sign_in()
    node.directory.has_single_sign_on = True
    assert node.directory.has_sign_in()
    node.directory.has_single_sign_on = False
    await node.send("POST /users", name="anna", password=PASSWORD)
    assert node.directory.has_sign_in()


async def test_a_cookie_needs_the_csrf_token_for_changes(node):
    await node.user("anna", role="admin")
    body = {"user": "anna", "password": PASSWORD}
    foreign = await node.http.post(
        "/auth/login", json=body, headers={"sec-fetch-site": "cross-site"}
    )
    assert foreign.status_code == 403
    response = await node.http.post("/auth/login", json=body)
    assert {"HttpOnly", "Secure", "SameSite=strict"} <= {
        *response.headers["set-cookie"].split("; ")
    }
    secret = response.cookies[COOKIE]
    assert secret not in response.text
    csrf = (await node.send("GET /auth/whoami", ""))["csrf_token"]
    assert csrf == response.json()["csrf_token"]

    for headers in ({}, {CSRF_HEADER: "0" * 64}):
        assert (await node.http.post("/auth/logout", headers=headers)).status_code == 403
    assert node.csrf_refusals == [(secret, "POST /auth")] * 2
    assert (await node.http.post("/auth/logout", headers={CSRF_HEADER: csrf})).status_code == 200
    assert COOKIE not in node.http.cookies
    await node.refuses(secret)
    ended = {"cookie": f"{COOKIE}={secret}"}
    assert (await node.http.post("/auth/login", json=body, headers=ended)).status_code == 200


async def test_an_external_session_has_the_rights_of_its_groups_until_it_expires(node):
    grant = Grant("group:ops", "operator")
    await node.records.commit(policy.ADMIN, [GRANTS.put(grant_name(grant), grant)], within_s=60)
    session = await node.sessions.create("cy", provider="oidc", groups=["ops"], within_s=60)
    assert policy.allows(await node.actor(session["token"]), "execution.cancel")
    node.replica.at_ms += SESSION_LIFETIME_MS
    with pytest.raises(Unauthenticated, match="expired"):
        await node.actor(session["token"])

    await node.user("anna")
    with pytest.raises(Forbidden, match="name of a local user"):
        await node.sessions.create("anna", provider="oidc", within_s=60)


async def test_sign_in_methods_are_public_and_never_refused(node):
    assert await node.send("GET /auth/methods", "") == {"signed_in": False, "methods": []}
    anna = await node.user("anna", role="viewer")
    assert (await node.send("GET /auth/methods", anna))["signed_in"]
    await node.send("POST /auth/logout", anna)
    expected = {"signed_in": False, "methods": ["password"]}
    assert await node.send("GET /auth/methods", anna) == expected
