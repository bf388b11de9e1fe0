"""Second factors, the password policy, the idle timeout and the switch for local sign-in."""

import asyncio
import base64

import pytest

from molecule.access import policy
from molecule.node.access.identity.passwords import PasswordHasher
from molecule.node.access.identity.records import USERS, User
from molecule.node.access.identity.second_factors import (
    ENROLLMENT_LIFETIME_MS,
    FAILURES_BEFORE_LOCK,
    SecondFactors,
)
from molecule.node.access.identity.totp import STEP_MS
from tests.adapters.node.access import test_identity
from tests.adapters.node.access.test_identity import MASTER_KEY, PASSWORD
from tests.fakes.authenticator_app import code_at

gateway, node = test_identity.gateway, test_identity.node
MINUTE_MS = 60_000


async def new_key(node, user="anna", password=PASSWORD, **more):
    return await node.send("POST /auth/login/totp", "", user=user, password=password, **more)


def next_code(node, secret):
    node.replica.at_ms += STEP_MS
    return code_at(secret, node.replica.at_ms)


async def enroll(node, user="anna", password=PASSWORD, **more):
    secret = (await new_key(node, user, password, **more))["secret"]
    return secret, await node.sign_in(user, password, enroll=True, code=next_code(node, secret))


async def test_the_regulated_profile_enrolls_at_the_first_sign_in(node):
    earlier = await node.user("anna")
    node.restart(profile="regulated")
    await node.refuses(earlier)
    assert (await node.sign_in("anna", status=401))["code"] == "enrollment_required"
    await new_key(node, password="wrong", status=401)
    abandoned = (await new_key(node))["secret"]
    await node.sign_in("anna", enroll=True, code="wrong", status=401)
    node.replica.at_ms += ENROLLMENT_LIFETIME_MS
    await node.sign_in("anna", enroll=True, code=next_code(node, abandoned), status=401)

    secret, session = await enroll(node)
    await node.send("GET /auth/whoami", session["token"])
    assert (await node.sign_in("anna", status=401))["code"] == "second_factor_required"
    await node.sign_in("anna", "wrong", code=next_code(node, secret), status=401)
    stored = repr(node.replica.state.access)
    assert not any(text.replace("-", "") in stored for text in (secret, *session["recovery_codes"]))


async def test_each_code_works_once(node):
    earlier = await node.user("anna")
    secret, session = await enroll(node)
    await node.refuses(earlier)
    first = code_at(secret, node.replica.at_ms)
    assert "already used" in (await node.sign_in("anna", code=first, status=401))["detail"]
    await node.sign_in("anna", code=first, enroll=True, status=401)

    commit, both_checked = node.propose_with_retry, asyncio.Barrier(2)

    async def commit_together(commands, **options):
        await both_checked.wait()
        return await commit(commands, **options)

    node.propose_with_retry = commit_together
    for code in (next_code(node, secret), session["recovery_codes"][0].upper()):
        body = {"user": "anna", "password": PASSWORD, "code": code}
        responses = await asyncio.gather(*(node.http.post("/auth/login", json=body) for _ in "ab"))
        assert sorted(response.status_code for response in responses) == [200, 409]
    node.propose_with_retry = commit
    await node.sign_in("anna", code=session["recovery_codes"][0], status=401)
    assert (await node.send("GET /totp"))["items"][0]["recovery_codes_left"] == 9


async def test_wrong_codes_lock_the_app_on_every_node_but_not_recovery_codes(node):
    await node.user("anna")
    secret, session = await enroll(node)
    code = next_code(node, secret)
    for _ in range(FAILURES_BEFORE_LOCK):
        await node.sign_in("anna", code="１２３", status=401)  # noqa: RUF001
    node.restart()
    assert (await node.sign_in("anna", code=code, status=429))["retry_after_ms"] == 30_000
    node.replica.at_ms += 30_000
    await node.sign_in("anna", code="wrong", status=401)
    assert (await node.sign_in("anna", code=code, status=429))["retry_after_ms"] == 60_000
    await node.sign_in("anna", code=session["recovery_codes"][0])
    await node.sign_in("anna", code=code)


async def test_replacing_the_app_needs_a_code_and_voids_the_old_ones(node):
    await node.user("anna")
    old, session = await enroll(node)
    assert (await new_key(node, status=401))["code"] == "second_factor_required"
    new, _ = await enroll(node, code=session["recovery_codes"][0])
    await node.sign_in("anna", code=next_code(node, old), status=401)
    await node.sign_in("anna", code=session["recovery_codes"][1], status=401)
    await node.sign_in("anna", code=next_code(node, new))


async def test_a_reset_needs_the_users_permissions_and_ends_their_sessions(node):
    await node.send("PUT /roles/helpdesk", permissions=["user.update"])
    helpdesk = await node.user("bo", role="helpdesk")
    await node.user("anna", role="operator")
    _, session = await enroll(node)
    assert (await node.send("GET /totp", helpdesk))["items"] == []
    for caller in (helpdesk, session["token"]):
        await node.send("DELETE /totp/anna", caller, status=403)
    await node.send("DELETE /totp/anna")
    await node.refuses(session["token"])
    await enroll(node)
    await node.send("DELETE /users/anna")
    assert (await node.send("GET /totp"))["items"] == []


async def test_a_user_turns_off_their_own_second_factor_with_a_code(node):
    await node.user("anna")
    secret, session = await enroll(node)
    await node.send("POST /totp/turn-off", session["token"], code="000000", status=403)
    await node.send("POST /totp/turn-off", code=next_code(node, secret), status=403)
    node.restart(totp="required")
    await node.send("POST /totp/turn-off", session["token"], code="000000", status=409)
    node.restart()
    await node.sign_in("anna", status=401)
    await node.send("POST /totp/turn-off", session["token"], code=next_code(node, secret))
    assert (await node.send("GET /totp", session["token"]))["items"] == []
    await node.sign_in("anna")


async def test_a_second_factor_survives_a_rotation_of_the_master_key(node, monkeypatch):
    await node.user("anna")
    secret, _ = await enroll(node)
    new = base64.b64encode(b"2" * 32).decode()
    monkeypatch.setenv("TEST_MASTER_KEY", f"{new}\n{MASTER_KEY}")
    assert await SecondFactors(node.records, node.vault, None, None).rewrap(policy.ADMIN, 60) == 1
    monkeypatch.setenv("TEST_MASTER_KEY", new)
    await node.sign_in("anna", code=next_code(node, secret))


@pytest.mark.parametrize(
    "password",
    ["password", "P@ssw0rd1234", "qwertyuiop123", "a" * 1000, "zqx.vrbnik.wlt1"],
    ids=len,
)
async def test_a_trivial_password_is_refused(node, password):
    name = "zqx.vrbnik.wlt"
    await node.send("POST /users", name=f"{name}@example.test", password=password, status=400)
    await node.user(name)
    refused = await node.send(f"PUT /users/{name}/password", password=password, status=400)
    assert "too close to a common password" in refused["detail"]


async def test_a_stored_trivial_password_still_signs_in(node):
    user = User(await PasswordHasher().hash("password"), 0, "", "")
    await node.records.commit(policy.ADMIN, [USERS.put("anna", user)], within_s=60)
    assert await node.sign_in("anna", password="password")


@pytest.mark.parametrize("password", ["Summer2026!", "password-1234"])
async def test_a_weak_password_warns_or_is_refused(node, password):
    name = "zqx.vrbnik.wlt"
    created = await node.send("POST /users", name=name, password=password)
    assert created["meets_password_policy"] is False
    for security in ({"profile": "regulated"}, {"password_policy": "enforce"}):
        node.restart(**security)
        refused = await node.send(f"PUT /users/{name}/password", password=password, status=400)
        assert [refused["detail"]] == created["warnings"]
    await node.send("POST /users", name=f"{name}@example.test", password=password, status=400)
    changed = await node.send(f"PUT /users/{name}/password", password="plum kettle orbit nine")
    assert (changed["warnings"], changed["meets_password_policy"]) == ([], True)


@pytest.mark.parametrize("header", [{"molecule-background": "1"}, {"accept": "text/event-stream"}])
async def test_only_activity_postpones_the_idle_timeout(node, header):
    node.restart(profile="regulated", totp="optional", password_policy="warn")
    anna = await node.user("anna", role="viewer")
    token = await node.token("ci", anna, role="viewer")
    index = node.replica.state.index
    for _ in range(3):
        node.replica.at_ms += 14 * MINUTE_MS
        await asyncio.gather(*(node.send("GET /auth/whoami", anna) for _ in range(5)))
    assert node.replica.state.index == index + 3

    node.replica.at_ms += 14 * MINUTE_MS
    headers = {"authorization": f"Bearer {anna}", **header}
    assert (await node.http.get("/auth/whoami", headers=headers)).status_code == 200
    node.replica.at_ms += MINUTE_MS
    assert "idle for 15 min" in await node.refuses(anna)
    assert (await node.send("GET /sessions"))["items"] == []
    await node.send("GET /auth/whoami", token)
    node.restart()
    await node.refuses(anna)


async def test_a_session_outlives_the_removal_of_the_idle_timeout_but_not_twelve_hours(node):
    node.restart(idle_timeout_ms=15 * MINUTE_MS)
    anna = await node.user("anna")
    node.restart()
    for minutes in (1, 718):
        node.replica.at_ms += minutes * MINUTE_MS
        await node.send("GET /auth/whoami", anna)
    node.replica.at_ms += MINUTE_MS
    await node.refuses(anna)


async def test_local_sign_in_can_be_turned_off(node):
    anna = await node.user("anna", role="viewer")
    token = await node.token("ci", anna, role="viewer")
    node.restart(local_sign_in=False)
    await node.refuses(anna)
    assert "security.local_sign_in" in (await node.sign_in("anna", status=403))["detail"]
    await new_key(node, status=403)
    assert (await node.send("GET /auth/methods", token))["methods"] == []
    await node.send("GET /auth/whoami", token)
