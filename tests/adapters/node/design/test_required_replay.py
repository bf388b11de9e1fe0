"""An environment with `require_replay` deploys a difference only after a user accepts it."""

import asyncio
from dataclasses import replace

import pytest

from molecule.access.policy import ADMIN, ActorKind
from molecule.node.design.replay.pages import Replays
from tests.adapters.node.access.callers import user
from tests.fakes.replaying_node import ReplayingNode
from tests.fakes.working_node import working_node

PROCESS, TABLE, SETTINGS = "processes/job.yaml", "tables/rates.csv", "environments/dev.yaml"
FILES = {
    PROCESS: """\
molecule: 2
process: job
steps:
  - {id: rate, type: lookup, table: rates, by: country, set: {rate: rate}}
  - {id: price, type: map, to: {total: n * 2 + $environment.values.fee, rate: rate}}
  - {id: check, type: validate, schema: {properties: {total: {maximum: 20}}}}
  - {id: result, type: return}
""",
    TABLE: "code,rate\nDE,19\n",
    SETTINGS: "environment: dev\nvalues: {fee: 1}\nrequire_replay: on\n",
}
APPLY = "POST apply?environment=dev"
ANNA = user("deployer")


class Guarded(ReplayingNode):
    @property
    def active(self):
        state = self.working.node.state
        return state.deployments["dev", "job"].version, state.environments["dev"].digest

    async def refused(self, request, body, code="replay_not_accepted", actor=ADMIN):
        before = self.active
        problem = await self.api(request, body, status=409, actor=actor)
        assert (problem["code"], self.active) == (code, before), problem
        return problem

    async def accept(self, request, body, actor=ADMIN):
        """Deploy a change that is refused at first, and return the refusal's results."""
        before, problem = self.active, await self.refused(request, body, actor=actor)
        await self.api(request, body | {"accept_replay": problem["accept_replay"]}, actor=actor)
        assert self.active != before
        return problem["results"]

    async def order(self, *amounts):
        return await self.run(*({"n": n, "country": "DE"} for n in amounts))

    def change(self, old="n * 2", new="n * n"):
        return {"files": self.edited(old, new)}


@pytest.fixture
async def node(tmp_path):
    async with working_node(tmp_path) as working:
        guarded = Guarded(working)
        await guarded.deploy(FILES)
        await guarded.order(2, 3)
        yield guarded


async def test_each_kind_of_change_needs_acceptance(node):
    await node.api(APPLY, node.change("id: price", "id: renamed"))
    both = ["job: 2 executions: 2 differ"]
    assert await node.accept(f"{APPLY}&settings_only=true", node.change("fee: 1", "fee: 2")) == both
    table = {"files": {TABLE: "code,rate\nDE,7\n"}}
    assert await node.accept(APPLY, table | {"base_files": {TABLE: FILES[TABLE]}}) == both
    draft = {"files": {PROCESS: FILES[PROCESS].replace("n * 2", "n * 9")}}
    results = await node.accept(f"{APPLY}&process=job", draft, ANNA)
    assert results == ["job: 2 executions: 1 differs, 1 would now fail"]
    latest = (await node.api("GET deployments"))["items"][0]
    assert ([f"job: {latest['replay']}"], latest["replay_accepted_by"]) == (results, "user:anna")


async def test_only_a_rollback_to_a_former_version_is_exempt(node):
    original = node.active
    files = node.change()["files"] | {"environments/qa.yaml": FILES[SETTINGS].replace("dev", "qa")}
    (built,) = (await node.api("POST apply?environment=qa", {"files": files}))["processes"]
    target = {"environment": "dev"}
    await node.refused("POST processes/job/rollback", target | {"version": built["version"]})
    await node.accept("POST processes/job/promote", target | {"from_environment": "qa"})
    await node.api("POST processes/job/rollback", target)
    assert node.active == original


async def test_an_acceptance_covers_no_other_change_and_no_worse_result(node):
    accepted = {"accept_replay": (await node.refused(APPLY, node.change()))["accept_replay"]}
    await node.refused(APPLY, node.change(new="n * 3") | accepted)
    lifting = node.change()["files"] | {SETTINGS: FILES[SETTINGS].replace(": on", ": off")}
    problem = await node.refused(APPLY, {"files": lifting} | accepted)
    assert problem["results"][-1] == "the change turns require_replay off"
    await node.order(5)
    problem = await node.refused(APPLY, node.change() | accepted)
    page = await node.replay(**node.change())
    assert problem["accept_replay"] == f"{page['digest'][:12]}-failing"
    await node.api("POST environments/dev/switches", {"require_replay": False})
    await node.api(APPLY, {"files": lifting})


async def test_inputs_that_were_not_reached_are_not_the_same(node, monkeypatch):
    async def time_out(*_, **__):
        raise TimeoutError

    monkeypatch.setattr(Replays, "_advance", time_out)
    results = await node.accept(APPLY, node.change("id: price", "id: renamed"))
    assert results == ["job: 2 executions: 2 could not be replayed (out of time)"]


@pytest.mark.parametrize("later_amount", [4, 5])
async def test_an_approval_replays_the_inputs_that_arrived_since(node, later_amount):
    await node.api("POST environments/dev/promotion-rule", {"approval": True})
    accepted = {"accept_replay": (await node.refused(APPLY, node.change()))["accept_replay"]}
    pending = await node.refused(APPLY, node.change() | accepted, "approval_required")
    await node.order(later_amount)
    approve = f"POST promotions/{pending['promotion']}/approve"
    if later_amount == 4:
        assert (await node.api(approve, {}, actor=ANNA))["replay_accepted_by"] == ADMIN.subject
    else:
        assert "1 would now fail" in (await node.accept(approve, {}, ANNA))[0]


async def test_a_site_holds_a_rollout_until_its_own_user_accepts(node):
    hub, original = replace(ANNA, kind=ActorKind.HUB, name="user:ben"), node.active
    first, again = [
        (await node.refused(APPLY, node.change(), "approval_required", hub))["promotion"]
        for _ in range(2)
    ]
    assert first == again
    await node.accept(f"POST promotions/{first}/approve", {}, ANNA)
    await node.api(APPLY, {"files": FILES}, actor=hub)
    assert node.active == original


async def test_values_are_fetched_for_one_example_at_a_time(node):
    await node.order(4)
    masked = (await node.replay(**node.change(), values=False))["examples"]
    assert [one["differences"] for one in masked] == [[], []]
    values = set()
    for one in masked:
        (shown,) = (await node.replay(**node.change(), execution=one["execution"]))["examples"]
        values |= {(each["before"], each["after"]) for each in shown["differences"]}
    assert values == {("7", "10"), ("9", "17")}


@pytest.mark.parametrize("name", ["documents", "returned"])
async def test_a_failing_test_offers_its_new_result(api, name):
    case = (
        f"{{name: a, input: [{{n: 3, country: DE}}], values: {{fee: 1}}, expect: {{{name}: [1]}}}}"
    )
    files = FILES | {"tests/job.yaml": f"process: job\ncases: [{case}]\n"}
    (result,) = (await api("POST draft-runs/tests", {"environment": "dev", "files": files}))[
        "cases"
    ]
    assert result["actual"] == {"state": "COMPLETED", name: [{"total": 7, "rate": "19"}]}


async def test_a_process_leaves_time_for_the_later_ones(node, monkeypatch):
    other = {"processes/load.yaml": FILES[PROCESS].replace("job", "load")}
    await node.deploy(FILES | other)
    verdict, deadlines = Replays.verdict, {}

    async def record(self, comparison, *, within_s, **selection):
        deadlines[comparison.process] = asyncio.get_running_loop().time() + within_s
        return await verdict(self, comparison, within_s=within_s, **selection)

    monkeypatch.setattr(Replays, "verdict", record)
    await node.refused(APPLY, node.change())
    assert deadlines["job"] + 1 < deadlines["load"]
