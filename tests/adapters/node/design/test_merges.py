"""A deployment changes only what its author changed."""

import asyncio

import pytest

from molecule.access.policy import ADMIN
from molecule.api.schemas.versions import Activated, ApplyPlanShape
from molecule.node.access.promotion_rules import RULES, PromotionRule
from molecule.node.access.records import version_bases
from tests.adapters.node.deployment_site import DESK, DEV, GREET, ORDERS
from tests.adapters.node.design.test_drift import MOVED, ORDERS_FILE, REPOSITORY, TABLE
from tests.adapters.node.one_node import WITHIN_S
from tests.fakes.replaying_node import ReplayingNode
from tests.fakes.working_node import working_node

SETTINGS, NAMES = "environments/dev.yaml", "tables/names.csv"
ONLY_GREET = {"processes/greet.yaml": GREET, SETTINGS: "environment: dev\n"}
CASES = """\
process: greet
cases:
  - {name: Ada, input: [{name: Ada}], expect: {documents: [{greeting: Hello Ada}]}}
"""
TO_PROD = {"from_environment": "dev", "environment": "prod", "overwrite": False}


async def apply(api, files, query="", *, to="dev", status=200, **body):
    body = {"overwrite": False} | body
    return await api(f"POST apply?environment={to}{query}", {"files": files, **body}, status=status)


async def export(api, environment="dev"):
    exported = await api(f"GET environments/{environment}/files?tests=true")
    return exported["files"] | exported["tests"]


async def test_a_choice_covers_only_the_conflict_that_was_shown_and_is_remembered(api):
    await apply(api, REPOSITORY)
    await apply(api, ORDERS_FILE | {SETTINGS: MOVED}, "&process=orders")
    mine = REPOSITORY | {SETTINGS: DEV.replace("desk.dev", "desk.mine")}
    plan = await api(
        "POST apply/plan?environment=dev", {"files": mine, "overwrite": False}, model=ApplyPlanShape
    )
    (shown,) = plan["conflicts"]
    assert (shown["name"], shown["theirs"]) == ("connections.desk.base_url", '"https://desk.test"')

    await apply(api, ORDERS_FILE | {SETTINGS: MOVED.replace("test", "new")}, "&process=orders")
    index = api.node.state.index
    (new,) = (await apply(api, mine, status=409, choices={shown["id"]: "mine"}))["conflicts"]
    assert api.node.state.index == index
    await apply(api, mine, choices={new["id"]: "theirs"})
    assert not (await api("POST apply/plan?environment=dev", {"files": mine, "overwrite": False}))[
        "changes"
    ]
    assert "desk.new" in (await export(api))[SETTINGS]


async def test_an_export_is_the_base_of_its_edits(api):
    await apply(
        api, ORDERS_FILE | {"connections/desk.yaml": DESK, SETTINGS: DEV}, "&process=orders"
    )
    edited = {
        path: text.replace("5s", "6s").replace("desk.dev", "desk.test")
        for path, text in (await export(api)).items()
    }
    await apply(api, {"processes/orders.yaml": "# later\n" + ORDERS}, "&process=orders")
    await apply(api, edited)
    files = await export(api)
    assert files["processes/orders.yaml"] == "# later\n" + ORDERS.replace("5s", "6s")
    assert "desk.test" in files[SETTINGS]


@pytest.mark.parametrize("query", ["", "&process=orders"])
async def test_another_folder_removes_what_a_process_needs_only_with_consent(api, query):
    step = '  - {id: say, type: notify, route: ops, title: "${$environment.values.team}"}\n'
    settings = DEV.replace("connections:", 'connections:\n  chat: {base_url: "https://chat.dev"}')
    files = {
        "processes/orders.yaml": ORDERS + step,
        "connections/desk.yaml": DESK,
        "connections/chat.yaml": DESK.replace("desk", "chat"),
        SETTINGS: settings + "values: {team: a}\nroutes:\n  ops: {by: webhook, connection: chat}\n",
    }
    await apply(api, files, query)
    before = await export(api)
    for _ in range(2):
        assert "routes.ops for orders" in str((await apply(api, ONLY_GREET))["warnings"])
        assert await export(api) == ONLY_GREET | before
    await apply(api, ONLY_GREET, remove_needed=True, overwrite=bool(query))
    assert "desk" not in (await export(api))[SETTINGS]


async def test_a_switched_trigger_survives_an_apply_and_a_rollback(api):
    await apply(api, REPOSITORY)
    await apply(api, ORDERS_FILE, "&process=orders&trigger_on=false")
    await apply(api, REPOSITORY | {"processes/orders.yaml": ORDERS + "# new\n"})
    assert not api.node.state.deployments["dev", "orders"].trigger_on
    assert not (await api("POST processes/orders/rollback", {"environment": "dev"}))["trigger_on"]


async def test_changes_that_are_invalid_together_deploy_nothing(api):
    step = "  - {id: twice, type: map, to: {a: b}}\n"
    await apply(api, ONLY_GREET)
    await apply(api, {"processes/greet.yaml": GREET + step}, "&process=greet")
    mine = {"processes/greet.yaml": GREET.replace("steps:\n", f"steps:\n{step}")}
    assert "not valid together" in (await apply(api, ONLY_GREET | mine, status=409))["detail"]


async def test_simultaneous_edits_all_arrive_and_their_base_is_retained(api):
    applied = (await apply(api, REPOSITORY))["processes"][0]["version"]
    rows = ["b,Ben\n", "c,Cy\n", "d,Di\n"]
    await asyncio.gather(*(apply(api, {NAMES: TABLE + r}, base_files={NAMES: TABLE}) for r in rows))
    assert sorted((await export(api))[NAMES].splitlines(keepends=True)[2:]) == rows
    assert ("greet", applied) in version_bases.needed_versions(api.node.state)


@pytest.fixture
async def replaying_api(tmp_path):
    async with working_node(tmp_path) as working:
        yield ReplayingNode(working).api


async def test_a_replay_runs_the_merged_version(replaying_api):
    api = replaying_api
    files = REPOSITORY | {"environments/prod.yaml": DEV.replace("dev", "prod")}
    await apply(api, files, to="prod")
    await apply(api, {NAMES: TABLE + "b,Ben\n"}, to="prod", base_files={NAMES: TABLE})
    mine = files | {NAMES: TABLE + "c,Cy\n"}
    await apply(api, mine)
    changes = (
        TO_PROD,
        {"files": mine, "repository": True, "overwrite": False},
        {"files": mine, "base_files": files},
    )
    pages = [
        await api("POST processes/greet/replay", {"environment": "prod", **c}) for c in changes
    ]
    promoted = await api("POST processes/greet/promote", TO_PROD)
    assert {page["candidate"]["version"] for page in pages} == {promoted["version"]}
    assert (await export(api, "prod"))[NAMES] == TABLE + "c,Cy\nb,Ben\n"


async def test_a_new_draft_has_the_tests_and_may_delete_them(api):
    tests = {"tests/greet.yaml": CASES}
    version = (await apply(api, ONLY_GREET | tests))["processes"][0]["version"]
    await apply(api, ONLY_GREET)
    body = {"environment": "dev", "process": "greet", "files": ONLY_GREET, "base_version": version}
    draft = await api(f"GET drafts/{(await api('POST drafts', body))['id']}")
    assert (draft["files"], draft["base_files"]) == (ONLY_GREET | tests, tests)
    await apply(api, ONLY_GREET, "&process=greet", base_version=version, base_files=tests)
    assert "tests/greet.yaml" not in await export(api)


async def test_a_pending_request_does_not_change_the_tests(api):
    await apply(api, ONLY_GREET | {"tests/greet.yaml": CASES})
    rule = RULES.put("dev", PromotionRule(approval=True))
    await api.site.records.commit(ADMIN, [rule], within_s=WITHIN_S)
    changed = {"tests/greet.yaml": CASES + "# new\n", "processes/greet.yaml": GREET + "# new\n"}
    await apply(api, ONLY_GREET | changed, status=409)
    assert (await export(api))["tests/greet.yaml"] == CASES


@pytest.mark.slow
async def test_a_promotion_carries_the_tests_and_reports_a_failing_one(api):
    await apply(api, ONLY_GREET | {"tests/greet.yaml": CASES})
    await apply(api, {"processes/greet.yaml": GREET.replace("Hello", "Hi")}, "&process=greet")
    await apply(api, ONLY_GREET | {"environments/prod.yaml": "environment: prod\n"}, to="prod")
    (failure,) = (await api("POST processes/greet/promote", TO_PROD, model=Activated))[
        "failing_tests"
    ]
    assert failure.startswith("tests/greet.yaml:3 Ada")
    assert "Hi Ada" in failure
    assert (await export(api, "prod"))["tests/greet.yaml"] == CASES


@pytest.mark.parametrize("promotes", [False, True])
async def test_a_deployment_merges_by_default(api, promotes):
    files = REPOSITORY | {"environments/prod.yaml": DEV.replace("dev", "prod")}
    await apply(api, files, to="prod")
    await apply(api, {NAMES: TABLE + "b,Ben\n"}, to="prod", base_files={NAMES: TABLE})
    mine = files | {NAMES: TABLE + "c,Cy\n"}
    result = await apply(api, mine, to="dev" if promotes else "prod", overwrite=None)
    if promotes:
        result = await api("POST processes/greet/promote", TO_PROD | {"overwrite": None})
    assert "kept" in str(result)
    assert (await export(api, "prod"))[NAMES] == mine[NAMES] + "b,Ben\n"
