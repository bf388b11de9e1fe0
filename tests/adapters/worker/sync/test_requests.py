"""The requests of a sync during outages, throttling and pauses."""

import pytest

pytestmark = pytest.mark.slow

POST = {"id": "add", "type": "http.request", "connection": "api", "method": "POST"}
POST |= {"path": "/things", "body": "${values}"}
WRITES = pytest.mark.parametrize("side", [{}, {"steps": {"create": [POST]}}], ids=["side", "steps"])


async def test_an_idle_poll_makes_one_call(sync):
    await sync.deploy("api")
    await sync.run()
    sync.app.requests.clear()
    view = await sync.run()
    assert (sync.api_names(), len(sync.app.requests)) == (["Ada", "Bob"], 1)
    assert [one["requests"] for one in view["sent_to"] if one["host"] == "127.0.0.1"] == [1]


@WRITES
async def test_a_create_with_a_lost_response_is_not_sent_again(sync, side):
    def lose(request, _body, act):
        act()
        if request.method == "POST":
            sync.app.responses[-1].set_status(502)

    await sync.deploy("api", side)
    sync.disturb(lose)
    await sync.run()
    await sync.run()
    assert sync.api_names() == ["Ada", "Bob"]


@WRITES
@pytest.mark.parametrize("status", [403, 422, 500, 502, 503])
async def test_one_failing_record_blocks_no_other(sync, side, status):
    await sync.deploy("api", side)
    sync.disturb(
        lambda _, body, act: sync.app.respond(status=status) if "Ada" in str(body) else act()
    )
    view = await sync.run()
    assert (view["state"], view["error_code"]) == ("FAILED", "unsynchronized")
    assert sync.api_names() == ["Bob"]


async def test_throttled_reads_and_writes_are_sent_again(sync):
    await sync.deploy("api")
    sync.disturb(
        lambda _, __, act: act() if len(sync.app.requests) % 2 else sync.app.respond(status=429)
    )
    await sync.run()
    assert sync.api_names() == ["Ada", "Bob"]


@pytest.mark.parametrize("status", [500, 502, 503])
async def test_an_event_outlasts_an_outage(sync, status):
    await sync.deploy("api")
    name = await sync.node.submit({"record": "things", "side": "source", "id": 1})
    sync.disturb(lambda *_: sync.app.respond(status=status, **{"Retry-After": "90"}))
    await sync.node._run(sync.node.node.state.executions[name])
    assert sync.node.unfinished()
    sync.disturb(lambda _, __, act: act())
    await sync.node.settle()
    assert sync.api_names() == ["Ada"]
    assert "copied changes are lost" in str(await sync.node.read("timeline", name))


@pytest.mark.parametrize("status", [401, 403])
async def test_a_forbidden_list_fails_the_run(sync, status):
    await sync.deploy("api")
    sync.disturb(lambda *_: sync.app.respond(status=status))
    view = await sync.run()
    assert (view["state"], view["error_code"]) == ("FAILED", f"http_{status}")


async def test_a_field_that_an_application_renames_is_not_written_as_null(sync):
    await sync.deploy("api", direction="both")
    await sync.run()
    for thing in sync.app.things.values():
        thing["title"] = thing.pop("name")
    await sync.run()
    assert sync.names("a") == ["Ada", "Bob"]


async def test_a_mistyped_field_is_named_and_clears_nothing(sync):
    await sync.deploy("api", fields={"nmae": {"from": "name", "owner": "target"}})
    sync.app.fill(1)  # A deployment that sees a record refuses the field.
    assert "has the field `nmae`" in (await sync.run())["error"]
    assert sync.names("a") == ["Ada", "Bob"]


@pytest.mark.parametrize(("read", "cleared"), [("name", [1]), ("name ?? null", [1, 2])])
async def test_an_application_may_omit_an_empty_field(sync, read, cleared):
    await sync.deploy("api", direction="both", fields={"name": {"from": "name", "read": read}})
    await sync.run()
    for number in cleared:
        del sync.app.things[number]["name"]
    await sync.run(record="things", side="target", ids=cleared)
    assert sync.names("a").count(None) == len(cleared)


async def test_failed_creates_fail_the_execution_until_a_later_poll_has_sent_them(sync):
    await sync.deploy("api")
    sync.disturb(
        lambda request, _, act: sync.app.respond(status=500) if request.method == "POST" else act()
    )
    execution = await sync.run()
    assert (execution["state"], sync.api_names()) == ("FAILED", [])
    assert "2 of things waiting" in execution["error"]
    assert "500" in execution["error"]
    assert "2 of things waiting" in str(await sync.node.read("why", execution["id"]))
    await sync.node.close_covered_failures()
    assert (await sync.node.read("failures"))["items"]

    sync.disturb(lambda _, __, act: act())
    sync.node.node.at_ms += 3_600_000
    assert ((await sync.run())["state"], sync.api_names()) == ("COMPLETED", ["Ada", "Bob"])
    await sync.node.close_covered_failures()
    assert not (await sync.node.read("failures"))["items"]
