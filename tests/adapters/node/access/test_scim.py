"""SCIM, from the HTTP API down to a state machine in this process."""

import asyncio
import subprocess
import sys
from types import SimpleNamespace

import httpx2
import pytest
from scim2_client.engines.httpx2 import SyncSCIMClient
from scim2_tester import check_server

from molecule.access.policy import ADMIN
from molecule.model.errors import Forbidden
from molecule.model.operations.declaration.base import ActionOperation, ReadOperation
from molecule.node.access.identity.records import SESSIONS
from molecule.node.access.oidc.claims import OidcIdentity
from molecule.node.access.oidc.single_sign_on import SingleSignOn
from molecule.node.access.scim.actions import ScimActions
from molecule.node.access.scim.queries import ScimQueries
from molecule.node.operation_handlers import find_handlers
from tests.adapters.node.access import test_identity

pytestmark = pytest.mark.slow
gateway, node = test_identity.gateway, test_identity.node

BASE = "https://n1.test/scim/v2"
USER = "urn:ietf:params:scim:schemas:core:2.0:User"
GROUP = "urn:ietf:params:scim:schemas:core:2.0:Group"
ENTERPRISE = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User"
PATCH = "urn:ietf:params:scim:api:messages:2.0:PatchOp"


class Provider:
    def __init__(self, node, token):
        self.node = node
        self.headers = {"authorization": f"Bearer {token}", "content-type": "application/scim+json"}

    async def send(self, method, path, body=None, *, status=200, **query):
        response = await self.node.http.request(
            method, f"{BASE}/{path}", json=body, params=query, headers=self.headers
        )
        assert response.status_code == status, response.text
        if status == 204:
            return None
        assert response.headers["content-type"] == "application/scim+json"
        return response.json()

    async def user(self, name, **attributes):
        body = {"schemas": [USER], "userName": name, **attributes}
        return (await self.send("POST", "Users", body, status=201))["id"]

    async def group(self, name, *members, **attributes):
        listed = [{"value": member} for member in members]
        body = {"schemas": [GROUP], "displayName": name, "members": listed, **attributes}
        return (await self.send("POST", "Groups", body, status=201))["id"]

    async def patch(self, path, *operations, status=None):
        status = status or (204 if path.startswith("Groups") else 200)
        body = {"schemas": [PATCH], "Operations": operations}
        return await self.send("PATCH", path, body, status=status, aadOptscim062020="")

    async def ids(self, path, **query):
        return [each["id"] for each in (await self.send("GET", path, **query))["Resources"]]


@pytest.fixture
async def provider(node):
    queries = ScimQueries(node.records)
    actions = ScimActions(node.records, lambda: node.replica.state, lambda: node.replica.at_ms)
    node._reads |= find_handlers(ReadOperation, [queries])
    node._actions.handlers |= find_handlers(ActionOperation, [actions])
    node._actions._read = lambda _operation, name, query: queries.find(name, query)
    return Provider(node, await node.token("scim", role="scim.provisioner"))


async def sign_in(node, name, *groups):
    return (await node.sessions.create(name, provider="oidc", groups=groups, within_s=5))["token"]


def op(verb, path, value):
    return {"op": verb, "path": path, "value": value}


async def test_scim2_tester_finds_no_fault(node, provider):
    loop = asyncio.get_running_loop()

    def forward(request):
        sent = node.http.request(
            request.method, request.url, content=request.content, headers=provider.headers
        )
        reply = asyncio.run_coroutine_threadsafe(sent, loop).result()
        return httpx2.Response(reply.status_code, headers=reply.headers, content=reply.content)

    with httpx2.Client(base_url=BASE, transport=httpx2.MockTransport(forward)) as http:
        results = await asyncio.to_thread(check_server, SyncSCIMClient(http), seed=1)
    faults = ("ERROR", "CRITICAL", "DEVIATION")
    assert [(each.title, each.reason) for each in results if each.status.name in faults] == []
    assert sum(each.status.name == "SUCCESS" for each in results) > 50


async def test_the_request_forms_of_entra_id(provider):
    assert await provider.ids("Users", filter='userName eq "connection test"') == []
    extras = {"meta": {"resourceType": "User"}, "roles": [], ENTERPRISE: {"department": "Ward"}}
    user = await provider.user(
        "U1@example.com", schemas=[USER, ENTERPRISE], externalId="X", **extras
    )
    changed = await provider.patch(
        f"Users/{user}",
        op("Add", 'emails[type eq "work"].value', "old@example.com"),
        op("Replace", 'emails[type eq "work"].value', "new@example.com"),
        op("Replace", "name.familyName", "Family"),
        op("Add", f"{ENTERPRISE}:manager", "another-id"),
        op("Add", 'phoneNumbers[type eq "mobile"].value', "1"),
        {"op": "replace", "value": {"name.givenName": "Given", f"{ENTERPRISE}:division": "A"}},
    )
    assert changed["name"] == {"familyName": "Family", "givenName": "Given"}
    for condition in (
        'userName eq "u1@EXAMPLE.com"',
        'externalId eq "X"',
        'emails[type eq "work"].value eq "new@example.com"',
    ):
        assert await provider.ids("Users", filter=condition) == [user]
    vendor = "http://schemas.microsoft.com/2006/11/ResourceManagement/ADSCIM/2.0/Group"
    group = await provider.group("Ward", schemas=[GROUP, vendor])
    await provider.patch(f"Groups/{group}", op("Add", "members", [{"$ref": None, "value": user}]))
    assert "members" not in await provider.send(
        "GET", f"Groups/{group}", excludedAttributes="members"
    )
    condition = f'id eq "{group}" and members eq "{user}"'
    assert await provider.ids("Groups", filter=condition, excludedAttributes="members") == [group]


async def test_the_request_forms_of_okta(node, provider):
    extras = {"password": "not-kept", "groups": [], "emails": [{"value": "u@corp.local"}]}
    users = [await provider.user(f"u{number}@corp.local", **extras) for number in range(3)]
    assert "not-kept" not in repr(node.replica.state.access)
    pages = [await provider.ids("Users", startIndex=start, count=2) for start in (1, 3)]
    assert sorted(pages[0] + pages[1]) == sorted(users)
    path = f"Users/{users[0]}"
    body = await provider.send("GET", path) | {"active": False, "groups": []}
    assert (await provider.send("PUT", path, body))["active"] is False
    del body["active"]
    assert (await provider.send("PUT", path, body))["active"] is False
    group = await provider.group("Ward", users[0])
    path = f"Groups/{group}"
    await provider.patch(path, {"op": "replace", "value": {"id": group, "displayName": "Lab"}})
    additions = (op("add", "members", [{"value": user, "display": "u"}]) for user in users)
    await asyncio.gather(*(provider.patch(path, addition) for addition in additions))
    assert [each["groups"] for each in (await node.send("GET /scim/users"))["items"]] == [
        ["Lab"]
    ] * 3


@pytest.mark.parametrize(
    "operation",
    [
        op("Replace", "active", "False"),
        op("replace", "active", False),
        op("replace", f"{USER}:Active", False),
        {"op": "replace", "value": {"active": False}},
        op("Replace", "userName", "renamed"),
        None,
    ],
)
async def test_deprovisioning_ends_every_kind_of_access(node, provider, operation):
    user = await provider.user("U1")
    await node.send("POST /grants", subject="user:u1", role="viewer")
    session, other = await sign_in(node, "u1"), await sign_in(node, "u2")
    token = await node.token("own", session, role="viewer")
    await node.actor(token)
    if operation:
        await provider.patch(f"Users/{user}", operation)
    else:
        await provider.send("DELETE", f"Users/{user}", status=204)
    await node.refuses(session)
    await node.refuses(token)
    await node.actor(other)
    with pytest.raises(Forbidden, match="deactivated"):
        await sign_in(node, "u1")
    client = SimpleNamespace(identify_bearer=lambda _: asyncio.sleep(0, OidcIdentity("u1", ())))
    sso = SingleSignOn(
        client, directory=node.directory, sessions=node.sessions, records=node.records
    )
    with pytest.raises(Forbidden, match="deactivated"):
        await sso.authenticate(SimpleNamespace(bearer="eyJh.eyJz.c2ln"))
    assert (await node.send("GET /scim"))["unmatched_users"] == ["u2"]


async def test_a_session_that_raced_with_the_deactivation_never_works(node, provider):
    path, secret = f"Users/{await provider.user('u1')}", await sign_in(node, "u1")
    ((name, session),) = node.records.all(SESSIONS).items()
    await provider.patch(path, op("replace", "active", False))
    await node.records.commit(ADMIN, [SESSIONS.put(name, session)], within_s=5)
    await node.refuses(secret)
    await provider.patch(path, op("replace", "active", True))
    await node.refuses(secret)
    await node.actor(await sign_in(node, "u1"))


@pytest.mark.parametrize("is_renamed", [False, True])
async def test_earlier_grants_of_a_name_are_withheld_until_they_are_made_again(
    node, provider, is_renamed
):
    grant = {"subject": "user:u1", "role": "operator", "environment": "prod"}
    await node.send("POST /grants", **grant)
    if is_renamed:
        await provider.patch(f"Users/{await provider.user('u0')}", op("replace", "userName", "U1"))
    else:
        await provider.user("u1")

    assert not (await node.actor(await sign_in(node, "u1"))).rights
    status = await node.send("GET /scim")
    assert status["withheld_grants"] == ["user:u1: operator (environment prod)"]
    await node.send("POST /grants", **grant)
    assert (await node.actor(await sign_in(node, "u1"))).rights
    assert (await node.send("GET /scim"))["withheld_grants"] == []


async def test_grants_follow_a_rename_and_are_not_inherited(node, provider):
    user = await provider.user("u1")
    await node.send("POST /grants", subject="user:u1", role="viewer")
    await provider.patch(f"Users/{user}", op("replace", "userName", "u2"))
    await provider.user("u1")
    assert (await node.actor(await sign_in(node, "u2"))).rights
    assert not (await node.actor(await sign_in(node, "u1"))).rights


@pytest.mark.parametrize("claimed", [(), ("Ward",)])
@pytest.mark.parametrize("removal", ["by value", "by filter", "replace", "rename", "delete"])
async def test_membership_decides_the_rights_of_existing_credentials(
    node, provider, removal, claimed
):
    user, session = await provider.user("u1"), await sign_in(node, "u1", *claimed)
    await node.send("POST /grants", subject="group:Ward", role="auditor")
    path = f"Groups/{await provider.group('Ward', user)}"
    token = await node.token("own", session, role="auditor")
    await node.send("GET /users", token)
    operations = {
        "by value": op("Remove", "members", [{"$ref": None, "value": user}]),
        "by filter": {"op": "remove", "path": f'members[value eq "{user}"]'},
        "replace": op("replace", "members", []),
        "rename": op("replace", "displayName", "Lab"),
    }
    if removal in operations:
        await provider.patch(path, operations[removal])
    else:
        await provider.send("DELETE", path, status=204)
    for secret in (session, token):
        await node.send("GET /users", secret, status=403)


async def test_a_local_user_gains_no_groups(node, provider):
    await provider.group("Ward", await provider.user("u1"))
    assert (await node.actor(await node.user("u1"))).groups == ()


async def test_invalid_requests_are_refused_and_change_nothing(node, provider):
    user, group = await provider.user("u1"), await provider.group("Ward")
    auditor = Provider(node, await node.token("auditor", role="auditor"))
    viewer = Provider(node, await node.token("viewer", role="viewer"))
    before = repr(node.replica.state.access)
    taken = await provider.send("POST", "Users", {"schemas": [USER], "userName": "U1"}, status=409)
    assert taken["scimType"] == "uniqueness"
    names = ({"schemas": [USER], "userName": name} for name in ("", "a\n", "a" * 256, 7))
    for body in (None, [], "text", {}, *names):
        await provider.send("POST", "Users", body, status=400)
        await provider.send("PATCH", f"Users/{user}", body, status=400)
    for query in ({"filter": "userName eq"}, {"filter": 'shoe eq "1"'}, {"count": "x"}):
        await provider.send("GET", "Users", status=400, **query)
    await provider.patch(f"Users/{user}", op("replace", "active", "perhaps"), status=400)
    await provider.patch(f"Groups/{group}", op("add", "members", [{"value": "u1"}]), status=400)
    await provider.patch(f"Groups/{group}", op("remove", "members", [user]), status=400)
    await Provider(node, "wrong").send("GET", "Schemas", status=401)
    await viewer.send("GET", "Users", status=403)
    await auditor.send("DELETE", f"Users/{user}", status=403)
    assert repr(node.replica.state.access) == before


def test_the_library_is_not_loaded_at_start():
    code = "import sys, molecule.api.application; sys.exit('scim2_models' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


async def test_a_filter_on_a_discarded_attribute_matches_nothing(provider):
    user = await provider.user("anna")
    for name in ("manager", "title", f"{ENTERPRISE}:manager.value", f"{ENTERPRISE}:department"):
        assert await provider.ids("Users", filter=f'id eq "{user}" and {name} eq "7"') == []
        assert await provider.ids("Users", filter=f'id eq "{user}" or {name} eq "7"') == [user]
    await provider.patch(f"Users/{user}", op("Add", "manager", [{"value": "7"}]))


async def test_a_nested_group_does_not_block_a_removal(provider):
    user = await provider.user("anna")
    outer, inner = await provider.group("Outer", user), await provider.group("Inner", user)
    changes = op("Add", "members", [{"value": inner}]), op("Remove", "members", [{"value": user}])
    await provider.patch(f"Groups/{outer}", *changes)
    assert not (await provider.send("GET", f"Groups/{outer}")).get("members")
