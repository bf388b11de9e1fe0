"""Callers reach a site's listeners through the hub, which keeps nothing of their requests."""

import asyncio
import base64
import hmac
import json

import pytest
import pytest_asyncio

from tests.cluster.polling import retry_until_success, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

ENVIRONMENT = "requests"
KEY = "the-key-of-the-site"
MARKER = "zq7request"
ANONYMOUS = {"authorization": ""}
_SHARED = (
    "auth: shared_token, connection: key, token_in: body.state, via_hub: true, body: both, "
    "handshake: {echo: query.challenge, authenticate: false}, ping: 'test=1'"
)
_CHALLENGED = (
    "auth: hmac, connection: key, signature: x-mac, via_hub: true, "
    "handshake: {echo: body.challenge, header: x-challenge}"
)
_ECHO = "{id: echo, type: map, to: {echo: text}}"
_PAGE = '{id: page, type: respond, status: 201, headers: {x-echo: "${text}"}, body: "<p>${text}"}'
_BOOK = "{id: book, type: http.request, connection: target, method: POST, path: /told/held}"
_FAIL = '{id: fail, type: raise, code: NO_BED, message: "no bed for ${text}"}'


def listener(name, fields="auth: none, via_hub: true", step=_ECHO, options="{}"):
    trigger = f"{{type: http.listen, path: /{name.removeprefix('open-')}, {fields}}}"
    text = f"process: {name}\noptions: {options}\ntrigger: {trigger}\nsteps: [{step}]\n"
    return {f"processes/{name}.yaml": f"molecule: 2\nowner: tests@example.com\n{text}"}


def repository(site):
    """Return the files. The settings of `east` allow only the processes named `open-*`."""
    processes = {
        **listener("open-echo", "auth: none, via_hub: true, max_body: 200"),
        **listener("open-volatile", options="{durability: volatile, timeout: 20s}"),
        **listener("open-accepted", "auth: none, via_hub: true, reply: accepted"),
        **listener("open-page", step=_PAGE),
        **listener("open-book", "auth: none, via_hub: true, dedup: none", _BOOK),
        **listener("open-fails", step=_FAIL),
        **listener("open-slow", "auth: none, via_hub: true, rate: {limit: 1, per: 1h}"),
        **listener("open-token", "via_hub: true"),
        **listener("open-oidc", "auth: oidc, via_hub: true"),
        **listener("open-hmac", "auth: hmac, connection: key, signature: x-mac, via_hub: true"),
        **listener("open-basic", "auth: basic, connection: key, user: shop, via_hub: true"),
        **listener("open-local", "auth: none"),
        **listener("open-shared", _SHARED, "{id: echo, type: map, to: {echo: state}}"),
        **listener("open-challenged", _CHALLENGED),
        **listener("forbidden-shared", _SHARED),
        **listener("forbidden", "via_hub: true"),
    }
    settings = {
        "environment": ENVIRONMENT,
        "triggers": {path.split("/")[1].removesuffix(".yaml"): "on" for path in processes},
        "connections": {
            "key": {"credential": "key"},
            "target": {"base_url": site.recorder.url},
        },
    }
    return processes | {
        f"environments/{ENVIRONMENT}.yaml": json.dumps(settings),
        "connections/key.yaml": "connection: key\nconnector: data\n",
        "connections/target.yaml": "connection: target\nconnector: http\n",
    }


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def east(hybrid):
    site = hybrid.sites["east"]
    path = f"/api/v1/credentials/{ENVIRONMENT}/key"
    await retry_until_success(lambda: site.put(path, {"value": KEY}))
    await site.deployed(repository(site), ENVIRONMENT)
    return site


@pytest.fixture
def call(hybrid, east):
    """Return a function that calls a listener through the hub, as its administrator by default."""

    async def send(name, headers=None, *, site="east", method="POST", **options):
        options = options or {"json": {"text": MARKER}}
        path = f"/sites/{site}/in/{ENVIRONMENT}/{name}"
        return await hybrid.hub.request(method, path, headers=headers, **options)

    return send


def comparable(response):
    request = response.headers["molecule-request"]
    ignored = ("date", "molecule-request")
    headers = {name: value for name, value in response.headers.items() if name not in ignored}
    return response.status_code, headers, response.text.replace(request, "")


@pytest.mark.parametrize(
    ("name", "status"), [("echo", 200), ("accepted", 202), ("page", 201), ("fails", 502)]
)
async def test_the_hub_gives_the_same_response_as_the_site(east, call, name, status):
    headers, body = {"idempotency-key": name, **ANONYMOUS}, {"text": MARKER}
    relayed = await call(name, headers, json=body)
    direct = await east.request("POST", f"/in/{ENVIRONMENT}/{name}", headers=headers, json=body)
    assert relayed.status_code == status, relayed.text
    assert direct.headers.pop("molecule-repeated-key") == "true"
    assert comparable(relayed) == comparable(direct)


async def test_a_volatile_process_responds(call):
    assert (await call("volatile")).json() == [{"echo": MARKER}]


async def test_the_limits_of_the_listener_apply(call):
    assert (await call("echo", json={"text": "x" * 200})).status_code == 413
    assert [(await call("slow")).status_code for _ in range(2)] == [200, 429]
    assert (await call("echo", method="HEAD")).status_code == 405
    assert (await call("echo", method="OPTIONS")).headers["allow"] == "POST"


async def test_a_listener_without_the_opt_in_looks_like_an_unknown_site(call):
    hidden, unknown = await call("local"), await call("local", site="nowhere")
    assert hidden.status_code == 404
    assert comparable(hidden) == comparable(unknown)


async def test_the_settings_of_the_site_must_allow_the_process(east, call):
    refused = await call("forbidden")
    assert refused.status_code == 403
    assert "add requests/forbidden to the setting `site.listeners`" in refused.json()["detail"]
    assert (await call("forbidden", ANONYMOUS)).status_code == 401
    assert (await east.read("executions", process="forbidden"))["items"] == []


async def test_a_plan_shows_the_hub_and_names_the_missing_setting(east):
    body = {"files": repository(east)}
    plan = (await east.post("/api/v1/apply/plan", body, environment=ENVIRONMENT)).json()
    warnings = [each for each in plan["warnings"] if "site." in each]
    assert {each.partition(": ")[0] for each in warnings} == {"forbidden", "forbidden-shared"}
    assert all("`site.listeners`" in each for each in warnings)
    to_hub = {row["process"] for row in plan["destinations"] if row["setting"] == "trigger.via_hub"}
    assert to_hub & {"open-echo", "open-local"} == {"open-echo"}


async def test_a_changed_listener_applies_to_the_next_request(east, call):
    await call("volatile")
    changed = listener("open-volatile", "auth: none, via_hub: true, reply: accepted")
    await east.deployed(repository(east) | changed, ENVIRONMENT)
    assert (await call("volatile")).status_code == 202
    await east.deployed(repository(east) | listener("open-volatile", "auth: none"), ENVIRONMENT)
    assert (await call("volatile")).status_code == 404
    await east.deployed(repository(east), ENVIRONMENT)


async def test_the_hub_authenticates_a_token_and_the_site_records_its_name(hybrid, east, call):
    async def call_with_grant(environment):
        body = {"name": f"caller-{environment}", "role": "operator", "environment": environment}
        token = (await hybrid.hub.post("/api/v1/tokens", body)).json()["token"]
        return await call("token", {"authorization": f"Bearer {token}"})

    assert (await call_with_grant("elsewhere")).status_code == 403
    response = await call_with_grant(ENVIRONMENT)
    assert response.json() == [{"echo": MARKER}]
    execution = await east.show(response.headers["molecule-execution"])
    assert f"hub:token:caller-{ENVIRONMENT}" in json.dumps(execution)
    assert "requires a JWT" in (await call("oidc")).json()["detail"]


async def test_a_grant_for_a_site_opens_only_that_sites_listeners(hybrid, call):
    body = {"name": "site-caller", "role": "webhook.caller", "environment": "elsewhere"}
    token = (await hybrid.hub.post("/api/v1/tokens", body)).json()["token"]
    for site, status in (("west", 403), ("east", 200)):
        grant = {"subject": "token:site-caller", "role": "webhook.caller", "site": site}
        assert (await hybrid.hub.post("/api/v1/grants", grant)).is_success
        assert (await call("token", {"authorization": f"Bearer {token}"})).status_code == status


async def test_the_site_verifies_signatures_and_passwords(call):
    async def signed(key, body):
        mac = hmac.new(key.encode(), body, "sha256").hexdigest()
        headers = {"x-mac": mac, "content-type": "application/json"}
        return (await call("hmac", headers, content=body)).status_code

    async def with_password(password):
        encoded = base64.b64encode(f"shop:{password}".encode()).decode()
        return await call("basic", {"authorization": f"Basic {encoded}"})

    assert [await signed(key, b'{"text": "a"}') for key in (KEY, "wrong")] == [200, 401]
    assert [await signed(key, b"{") for key in (KEY, "wrong")] == [400, 401]
    assert (await with_password(KEY)).json() == [{"echo": MARKER}]
    assert (await with_password("wrong")).headers["www-authenticate"].startswith("Basic")


async def test_webhook_handshakes_and_pings_are_answered_and_start_nothing(east, call):
    async def executions():
        listed = (await east.read("executions", fresh="true"))["items"]
        return {each["id"] for each in listed}

    before, challenge = await executions(), {"challenge": "a b"}
    echoed = await call("shared", ANONYMOUS, params=challenge)
    assert (echoed.status_code, echoed.text) == (200, "a b")
    assert echoed.headers["content-type"] == "text/plain; charset=utf-8"
    for options in ({"data": {"test": "1"}}, {"content": b"test=1"}):
        ping = await call("shared", ANONYMOUS, **options)
        assert (ping.status_code, ping.json()) == (200, {"ping": True})
    assert (await call("shared", ANONYMOUS, data={"test": "2"})).status_code == 401
    body = json.dumps(challenge).encode()
    for key, expected in ((KEY, (200, "a b")), ("wrong", (401, None))):
        mac = hmac.digest(key.encode(), body, "sha256").hex()
        headers = {"x-mac": mac, "content-type": "application/json"}
        signed = await call("challenged", headers, content=body)
        assert (signed.status_code, signed.headers.get("x-challenge")) == expected
    assert (await call("forbidden-shared", ANONYMOUS, params=challenge)).status_code == 403
    assert await executions() == before


async def test_a_webhooks_shared_token_is_stored_nowhere(hybrid, east, call):
    def files_with(text, member):
        paths = (path for path in member.local.files.folder.rglob("*") if path.is_file())
        return [path for path in paths if text.encode() in path.read_bytes()]

    event = {"state": KEY, "text": "zq7event"}
    relayed = await call("shared", ANONYMOUS, json=event)
    direct = await east.request("POST", f"/in/{ENVIRONMENT}/shared", json=event)
    assert relayed.json() == direct.json() == [{"echo": "[redacted]"}]
    assert files_with(event["text"], east)
    assert files_with(KEY, east) == files_with(KEY, hybrid.hub) == []


async def test_a_lost_link_gives_an_unknown_outcome_and_a_repeat_runs_once(hybrid, east, call):
    async def started():
        return (await east.read("executions", process="open-book"))["items"] or None

    key = {"idempotency-key": "booking"}
    try:
        with east.recorder.hold("held"):
            pending = asyncio.create_task(call("book", key))
            (execution,) = await wait_for(started, "the execution", 60, lambda: None)
            east.proxy.cut()
            assert (await pending).json()["code"] == "outcome_unknown"
        offline = await call("echo")
        assert (offline.status_code, offline.json()["code"]) == (503, "link_down")
        assert offline.headers["retry-after"] == "5"
    finally:
        await hybrid.reconnect("east")
    repeated = await call("book", key)
    assert (repeated.status_code, repeated.headers["molecule-execution"]) == (200, execution["id"])
    assert len(await started()) == 1


async def test_the_hub_stores_no_part_of_a_request_or_response(hybrid, east, call):
    def files_with_marker(member):
        paths = (path for path in member.local.files.folder.rglob("*") if path.is_file())
        return [path for path in paths if MARKER.encode() in path.read_bytes()]

    parts = {"json": {"text": MARKER}, "params": {"patient": MARKER}}
    for name in ("echo", "page", "fails", "token", "forbidden", "basic", "oidc", MARKER):
        await call(name, {"idempotency-key": f"{MARKER}-{name}", "x-note": MARKER}, **parts)
    assert MARKER not in json.dumps(await hybrid.hub.read("audit", fresh="true"))
    assert files_with_marker(east)
    assert files_with_marker(hybrid.hub) == []
