"""The `query`, `test` and `failed_login_headers` options of `http` and `odata` connections."""

import pytest

from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, MoleculeError, StepError
from tests.fakes.scripted_http import run, serving

CHECKED = {"method": "POST", "path": "/auth.test", "error_if": "ok = false", "error_reason": "why"}


async def test_each_page_has_the_query_once_and_a_step_may_replace_a_value() -> None:
    async with serving() as server:
        client = await server.connect(query={"v": "2", "site id": "a&b"}, application="desk")
        server.respond([1], Link='</items?page=2&v=2&site+id=a%26b>; rel="next"')
        server.respond([2], Link='</items?page=3>; rel="next"')
        server.respond([3])
        server.respond([1])
        server.respond([2])
        await run(client, "http.paginate", path="/items")
        server.respond({})
        await run(client, "http.request", path="/one", query={"v": "3"})
    queries = [sorted(request.query.items()) for request in server.requests]
    assert queries == [
        [("site id", "a&b"), ("v", "2")],
        [("page", "2"), ("site id", "a&b"), ("v", "2")],
        [("page", "3"), ("site id", "a&b"), ("v", "2")],
        *queries[:2],
        [("site id", "a&b"), ("v", "3")],
    ]


async def test_another_server_does_not_get_the_query() -> None:
    async with serving() as server, serving() as other:
        client = await server.connect(query={"v": "2"})
        server.respond(status=302, Location=f"{other.url}/file")
        other.respond({})
        await run(client, "http.request", path="/file", follow_redirects=True)
    assert [request.path_qs for request in other.requests] == ["/file"]


@pytest.mark.parametrize("connector", ["http", "odata"])
async def test_the_test_call_is_sent_with_the_credential(connector: str) -> None:
    async with serving() as server:
        test = {**CHECKED, "query": {"n": "1"}, "body": {"a": 1}}
        client = await server.connect(connector, query={"v": "2"}, test=test)
        server.respond({"ok": True})
        assert await client.test() == "responded with 200 to POST /auth.test?n=1"
    (request,) = server.requests
    assert (request.method, request.path_qs) == ("POST", "/auth.test?n=1&v=2")
    assert server.bodies == [b'{"a":1}']
    assert request.headers["Authorization"].startswith("Basic ")
    assert ("OData-Version" in request.headers) == (connector == "odata")


@pytest.mark.parametrize(
    ("test", "status", "body", "code", "cause"),
    [
        ("/me", 401, {"message": "key expired"}, "credential", "key expired"),
        ("/me", 403, {"message": "API disabled"}, "http_403", "API disabled"),
        ("/me", 404, b"", "http_404", "404"),
        ("/me", 302, b"", "http_302", "302"),
        ("/me", 200, b"<html>Sign in</html>", "credential", "HTML page"),
        (CHECKED, 200, {"ok": False, "why": "invalid_auth"}, "credential", "invalid_auth"),
        (CHECKED, 200, b"not JSON", "unreadable_response", "cannot be checked"),
    ],
)
async def test_a_refusal_fails_the_test_with_its_cause(
    test: object, status: int, body: object, code: str, cause: str
) -> None:
    async with serving() as server:
        client = await server.connect(test=test)
        server.respond(body, status)
        with pytest.raises(StepError, match=cause) as raised:
            await client.test()
    assert raised.value.error_code == code


@pytest.mark.parametrize(
    ("test", "message"),
    [
        ("me", "test.path: must start with /"),
        ({"path": "/me", "body": {}}, "requires `method: POST`"),
    ],
)
async def test_an_invalid_test_call_is_rejected(test: object, message: str) -> None:
    async with serving() as server:
        with pytest.raises(MoleculeError, match=message):
            await server.connect(test=test)


@pytest.mark.parametrize(
    ("method", "status", "code", "error_class"),
    [
        ("GET", 200, "http_401", ErrorClass.PERMANENT),
        ("GET", 404, "http_401", ErrorClass.PERMANENT),
        ("POST", 400, "http_401", ErrorClass.PERMANENT),
        ("POST", 201, "credential", ErrorClass.TRANSIENT_UNKNOWN),
        ("POST", 429, "http_429", ErrorClass.TRANSIENT_DEFINITE),
        ("POST", 500, "http_500", ErrorClass.TRANSIENT_UNKNOWN),
    ],
)
async def test_a_header_that_reports_a_failed_login_fails_the_request(
    method: str, status: int, code: str, error_class: ErrorClass
) -> None:
    async with serving() as server:
        client = await server.connect(failed_login_headers={"Login": "FAILED, DENIED"})
        server.respond([], status, login="OUT, denied")
        with pytest.raises(StepError) as raised:
            await run(client, "http.request", method=method, path="/items")
    assert (raised.value.error_code, raised.value.error_class) == (code, error_class)
    assert raised.value.facts.get("login_rejected", False) == (code == "http_401")
    assert len(server.requests) == 1


@pytest.mark.parametrize("connector", ["http", "odata"])
async def test_only_a_declared_value_of_the_header_fails_the_test(connector: str) -> None:
    async with serving() as server:
        client = await server.connect(connector, test="/me", failed_login_headers={"Login": "NO"})
        server.respond({}, Login="NOTED")
        assert await client.test() == "responded with 200 to GET /me"
        server.respond({}, Login="NO")
        with pytest.raises(StepError, match=r"rejected the credential \(login: NO\)") as raised:
            await client.test()
    assert raised.value.error_code == "credential"


async def test_a_failed_login_header_needs_a_value() -> None:
    async with serving() as server:
        with pytest.raises(InvalidConfig, match="needs a valid name and a value"):
            await server.connect(failed_login_headers={"Login": " , "})


@pytest.mark.parametrize(
    ("mode", "method", "status"),
    [("reads", "GET", 200), ("errors", "GET", 404), ("errors", "POST", 400)],
)
async def test_a_response_fails_if_the_test_call_is_rejected(
    mode: str, method: str, status: int
) -> None:
    async with serving() as server:
        client = await server.connect(test="/me", confirm_login=mode)
        server.respond([], status)
        server.respond({}, 401)
        with pytest.raises(StepError, match="rejects the connection's credential") as raised:
            await run(client, "http.request", method=method, path="/items")
    assert (raised.value.error_code, len(server.requests)) == ("http_401", 2)


@pytest.mark.parametrize(
    ("mode", "method", "requests"), [("reads", "GET", 2), ("reads", "PUT", 1), ("errors", "GET", 1)]
)
async def test_only_a_successful_read_is_confirmed(mode: str, method: str, requests: int) -> None:
    async with serving() as server:
        client = await server.connect(test="/me", confirm_login=mode)
        server.respond({"id": 1})
        server.respond({})
        await run(client, "http.request", method=method, path="/items")
    assert len(server.requests) == requests


@pytest.mark.parametrize(
    ("method", "code", "error_class"),
    [
        ("GET", "credential", ErrorClass.TRANSIENT_UNKNOWN),
        ("POST", "http_404", ErrorClass.PERMANENT),
    ],
)
async def test_an_outage_of_the_test_call_retries_only_a_read(
    method: str, code: str, error_class: ErrorClass
) -> None:
    async with serving() as server:
        client = await server.connect(test="/me", confirm_login="errors")
        server.respond({}, 404)
        server.respond({}, 500)
        with pytest.raises(StepError) as raised:
            await run(client, "http.request", method=method, path="/items")
    assert (raised.value.error_code, raised.value.error_class) == (code, error_class)
