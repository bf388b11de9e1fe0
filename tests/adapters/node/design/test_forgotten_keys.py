"""Every environment refuses an edit that makes `once_per` forget its keys, until it is accepted."""

import pytest

from tests.fakes.replaying_node import ReplayingNode
from tests.fakes.working_node import working_node

APPLY, PLAN = "POST apply?environment=prod", "POST apply/plan?environment=prod"
KEY = "once_per: {payment: number}"


def step(more=KEY, name="pay"):
    return f"{{id: {name}, type: http.request, connection: bank, method: POST, path: /pay, {more}}}"


def repository(*steps, environment="prod"):
    connections = "connections: {bank: {base_url: 'http://127.0.0.1:9'}}"
    files = {
        "processes/job.yaml": f"molecule: 2\nprocess: job\nsteps: [{', '.join(steps)}]\n",
        "connections/bank.yaml": "connection: bank\nconnector: http\n",
        f"environments/{environment}.yaml": (f"environment: {environment}\n{connections}\n"),
    }
    return {"files": files}


def forgotten(response):
    return [one for one in response["warnings"] if one.endswith("[forgotten_keys]")]


@pytest.fixture
async def node(tmp_path):
    async with working_node(tmp_path) as working:
        yield ReplayingNode(working)


async def test_the_plan_names_each_edit_that_forgets_keys(node):
    await node.api(APPLY, repository(step()))
    for edited, expected in {
        step("once_per: {payout: number}"): "changes from payment to payout",
        step("once_per: {payment: \"['DE', number]\"}"): "from `number` to `['DE', number]`",
        step(f"{KEY}, once_for: 7d"): "`once_for` becomes shorter",
        step(""): "`once_per` was removed",
        step("", "transfer"): "may replace step pay",
        step("once_per: {payout: number}", "transfer"): "changes from payment to payout",
        step("once_per: {payment: id}", "transfer"): "from `number` to `id`",
    }.items():
        (finding,) = (await node.api(PLAN, repository(edited), status=422))["findings"]
        assert (expected in finding["what"], finding["code"]) == (True, "forgotten_keys")


async def test_edits_that_keep_the_keys_are_quiet(node):
    await node.api(APPLY, repository(step()))
    for steps in (
        [step(name="transfer"), step("", "notify")],
        [f"{{id: all, type: foreach, steps: [{step()}]}}"],
        [step(f"{KEY}, once_for: 500d")],
        [step("once_per: {payment: ' number /* of the invoice */'}")],
        [step(), step("once_per: {mail: number}", "mail")],
        ["{id: nothing, type: map, to: {id: id}}"],
    ):
        assert not forgotten(await node.api(PLAN, repository(*steps))), steps


async def test_every_path_but_a_rollback_refuses_until_the_step_accepts(node):
    renamed = "once_per: {payout: number}"
    await node.api(APPLY, repository(step()))
    await node.api("POST apply?environment=dev", repository(step(renamed), environment="dev"))
    promotion = {"environment": "prod", "from_environment": "dev"}
    for request, body in (
        (PLAN, repository(step(renamed))),
        (APPLY, repository(step(renamed))),
        ("POST processes/job/promote", promotion | {"plan": True}),
        ("POST processes/job/promote", promotion),
    ):
        (finding,) = (await node.api(request, body, status=422))["findings"]
        assert "`accept_warnings: [forgotten_keys]`" in finding["hint"]
    accepted = step(f"{renamed}, accept_warnings: [forgotten_keys]")
    assert not forgotten(await node.api(APPLY, repository(accepted)))
    assert forgotten(await node.api("POST processes/job/rollback", {"environment": "prod"}))


async def test_a_name_that_an_active_process_uses_for_another_target_is_refused(node):
    def other(sent, environment="prod"):
        files = repository(sent, environment=environment)["files"]
        files["processes/other.yaml"] = files.pop("processes/job.yaml").replace("job", "other")
        return {"files": files}

    refund, promotion = step().replace("/pay", "/refund"), {"from_environment": "dev"}
    await node.api(APPLY, repository(step()))
    await node.api("POST apply?environment=dev", other(refund, "dev"))
    for request, body in (
        (PLAN, other(refund)),
        (APPLY, other(refund)),
        ("POST processes/other/promote", promotion | {"environment": "prod", "plan": True}),
        ("POST processes/other/promote", promotion | {"environment": "prod"}),
    ):
        (finding,) = (await node.api(request, body, status=422))["findings"]
        assert "`once_per: {other.pay: number}`" in finding["hint"]
    await node.api(APPLY, other(step()))
    await node.api(APPLY, other(refund.replace(KEY, f"{KEY}, accept_warnings: [shared_once_per]")))


def inserting(**processes):
    """Return a repository with a step and a connection for each process, all on one database."""
    files, urls = {}, ", ".join(f"{name}: {{url: 'sqlite:///shop.db'}}" for name in ("a", "b"))
    for name, more in processes.items():
        insert = f"type: sql.insert, connection: {name}, table: {name}, exactly_once: true, {more}"
        files[f"processes/{name}.yaml"] = f"molecule: 2\nprocess: {name}\nsteps: [{{{insert}}}]\n"
    files |= {f"connections/{x}.yaml": f"connection: {x}\nconnector: sql\n" for x in ("a", "b")}
    return {
        "files": files | {"environments/prod.yaml": f"environment: prod\nconnections: {{{urls}}}"}
    }


async def test_an_effect_key_is_neither_shared_nor_changed_unnoticed(node):
    async def refusals(**processes):
        findings = (await node.api(APPLY, inserting(**processes), status=422))["findings"]
        return {one["code"] for one in findings}

    plain, own = "id: add, effect_key: id", "id: add, effect_key: '\"b \" & id'"
    assert await refusals(a=plain, b=plain) == {"shared_effect_key"}
    await node.api(APPLY, inserting(a=plain))
    assert await refusals(b="id: add, effect_key: number") == {"shared_effect_key"}
    await node.api(PLAN, inserting(b=f"{plain}, accept_warnings: [shared_effect_key]"))
    assert await refusals(a=own) == await refusals(a=own.replace("add", "x")) == {"forgotten_keys"}
    await node.api(APPLY, inserting(a=plain.replace("add", "renamed"), b=own))
