"""Storing drafts, and deploying one process over an environment."""

import random
from dataclasses import replace

from molecule.access.grants import Right
from molecule.access.policy import Actor, ActorKind
from molecule.api.schemas.versions import ApplyPlanShape
from molecule.cluster.state.command_outcome import Rejected
from molecule.model.operations import design
from molecule.model.schemas.design.drafts import DraftPage, DraftShape
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import event_fields
from molecule.node.access.payloads.reveals import reveals_payloads
from molecule.node.design import draft_store
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.access.callers import user
from tests.adapters.node.deployment_site import FILES, GREET, ORDERS

PATH = "processes/greet.yaml"
NEW = {"environment": "dev", "process": "greet", "files": {PATH: GREET}}
ANNA = user("designer", "dev")
BEN = replace(ANNA, name="ben")


async def test_a_save_needs_the_revision_that_was_edited(api):
    url = f"drafts/{(await api('POST drafts', NEW, actor=ANNA))['id']}"
    edit = {"revision": 1, "files": {PATH: "ben"}}

    assert (await api(f"PUT {url}", edit, actor=BEN))["revision"] == 2
    assert (await api(f"PUT {url}", edit, actor=BEN))["revision"] == 2
    refused = await api(f"PUT {url}", edit | {"files": {PATH: "anna"}}, actor=ANNA, status=409)
    await api(f"DELETE {url}?revision=1", actor=ANNA, status=409)

    assert (refused["saved_by"], refused["revision"]) == ("user:ben", 2)
    assert (await api(f"GET {url}", model=DraftShape))["files"] == {PATH: "ben"}
    assert not event_fields.is_change(ApiCall(design.SAVE_DRAFT, "", {}, None))


async def test_a_save_can_change_some_files_and_keep_the_others(api):
    files = {PATH: GREET, "tests/greet.yaml": "a", "tables/old.csv": "b"}
    url = f"drafts/{(await api('POST drafts', NEW | {'files': files}))['id']}"
    editor = Actor(ActorKind.USER, "eve", rights=(Right(("draft.save",)),))
    edit = {"revision": 1, "files": {PATH: "new"}, "keep_files": True}

    await api(f"PUT {url}", edit, actor=editor)
    assert (await api(f"GET {url}"))["files"] == files | {PATH: "new"}
    await api(f"PUT {url}", {"revision": 2, "remove_files": list(files)}, status=400)
    removal = {"revision": 2, "remove_files": ["tests/greet.yaml", "tables/old.csv"]}
    await api(f"PUT {url}", removal, actor=editor, status=403)
    await api(f"PUT {url}", removal)
    assert (await api(f"GET {url}"))["files"] == {PATH: "new"}


async def test_a_stored_draft_in_language_version_1_is_migrated(api):
    old = {PATH: GREET.replace("molecule: 2", "molecule: 1")}
    url = f"drafts/{(await api('POST drafts', NEW | {'files': old}))['id']}"
    assert (await api(f"GET {url}"))["files"] == {PATH: GREET}


async def test_a_large_draft_is_kept_whole_and_deleted_whole(api, monkeypatch):
    large = {PATH: random.Random(1).randbytes(100_000).hex()}
    url = f"drafts/{(await api('POST drafts', NEW | {'files': large}))['id']}"
    await api(f"PUT {url}", {"revision": 1, "sample_data": {"documents": [1]}})
    too_large = {"revision": 2, "files": {PATH: "x" * draft_store.PART_BYTES_MAX}}
    await api(f"PUT {url}", too_large, status=400)
    monkeypatch.setattr(draft_store, "DRAFTS_MAX", 1)
    await api("POST drafts", NEW, status=409)

    draft = await api(f"GET {url}")
    assert (draft["files"], draft["sample_data"]) == (large, {"documents": [1]})
    await api(f"PUT {url}", {"revision": 2, "files": {PATH: "small"}})
    assert (await api(f"GET {url}"))["files"] == {PATH: "small"}
    await api(f"DELETE {url}")
    await api(f"GET {url}", status=404)
    assert not [kind for kind in api.node.state.access.kinds if kind.startswith("draft")]


async def test_drafts_follow_grants_and_withhold_payloads(api):
    files = {PATH: GREET, "tests/greet.yaml": "input: secret"}
    created = await api("POST drafts", NEW | {"files": files, "sample_data": {"a": "secret"}})
    url, outsider = f"drafts/{created['id']}", user("designer", "dev", "other")
    editor = Actor(ActorKind.USER, "eve", rights=(Right(("draft.read", "draft.save")),))

    assert (await api("GET drafts", actor=outsider))["items"] == []
    assert (await api("GET drafts?process=greet", model=DraftPage))["items"] == [created]
    await api("POST drafts", NEW, actor=outsider, status=403)
    for method, body in (("GET", None), ("PUT", {"revision": 1}), ("DELETE", None)):
        await api(f"{method} {url}", body, actor=outsider, status=403)
    withheld = await api(f"GET {url}", actor=editor)
    assert "secret" not in str(withheld)
    assert not reveals_payloads(design.GET_DRAFT, withheld)
    await api(f"PUT {url}", {"revision": 1, "files": files}, actor=editor, status=403)
    await api(f"PUT {url}", {"revision": 1, "files": {PATH: "a"}, "sample_data": {}}, actor=editor)
    draft = await api(f"GET {url}")
    assert (draft["files"], draft["sample_data"]) == (files | {PATH: "a"}, {"a": "secret"})
    assert reveals_payloads(design.GET_DRAFT, draft)


async def deployments(api):
    return {item["process"]: item for item in (await api("GET processes?environment=dev"))["items"]}


async def test_a_single_process_is_deployed_without_rights_for_the_others(api):
    versions = await api.site.apply()
    settings = api.node.state.environments["dev"]
    author, edited = user("designer", "dev", "greet"), GREET.replace("Hello", "Hi")
    query = f"environment=dev&process=greet&instead_of={versions['greet']}"
    body = {"files": {PATH: edited}}

    plan = await api(f"POST apply/plan?{query}", body, actor=author, model=ApplyPlanShape)
    await api(f"POST apply?{query}", body, actor=author)
    await api(f"POST apply?{query}", body, actor=author)
    stale = await api(f"POST apply?{query}", {"files": {PATH: GREET}}, actor=author, status=409)

    now = await deployments(api)
    assert "+  - {id: greet" in plan["diff"]
    assert stale["active"] == now["greet"]["version"] == plan["processes"][0]["version"]
    assert now["orders"]["version"] == versions["orders"]
    assert api.node.state.environments["dev"] == settings
    assert (now["greet"]["source"], now["orders"]["source"]) == ("console", "files")
    await api.site.apply(greet=edited)
    assert (await deployments(api))["greet"]["source"] == "files"


async def test_a_plan_shows_the_active_files_only_to_a_caller_who_may_read_them(api):
    await api.site.apply()
    planner = Actor(ActorKind.USER, "eve", rights=(Right(("process.plan",)),))
    body = {"files": {PATH: GREET.replace("Hello", "Hi")}}

    plan = await api("POST apply/plan?environment=dev&process=greet", body, actor=planner)

    assert (plan["changes"], plan["diff"]) == (True, "")


async def test_a_single_process_uses_deployed_connections_and_keeps_its_trigger(api):
    await api.site.apply()
    url, files = "apply?environment=dev&process=orders", {"processes/o.yaml": ORDERS + "# new\n"}

    async def is_on(query=""):
        return (await api(f"POST {url}{query}", {"files": files}))["processes"][0]["trigger_on"]

    assert [await is_on(), await is_on("&trigger_on=false"), await is_on()] == [True, False, False]
    files["environments/dev.yaml"] = "environment: dev\nvalues: {a: 1}\n"
    await api(f"POST {url}", {"files": files}, actor=user("designer", "dev", "orders"), status=403)
    assert not await is_on()
    exported = (await api("GET environments/dev/files"))["files"]
    assert "a: 1" in exported["environments/dev.yaml"]
    assert "desk.dev" in exported["environments/dev.yaml"]
    assert exported["connections/desk.yaml"] == FILES["connections/desk.yaml"]


async def test_several_processes_are_deployed_together_or_not_at_all(api):
    versions = await api.site.apply()
    files = {f"processes/{x}.yaml": GREET.replace("process: greet", f"process: {x}") for x in "ab"}
    body = {"files": files | {"environments/dev.yaml": "environment: dev\nvalues: {a: 1}\n"}}
    url = "apply?environment=dev&instead_of=none&process="

    await api(f"POST {url}a,b", {"files": files}, actor=user("designer", "dev", "a*"), status=403)
    await api(f"POST {url}a,greet", {"files": files | {PATH: GREET + "# new\n"}}, status=409)
    await api(f"POST {url}a,b", body | {"base_files": {}}, status=400)
    await api("POST environments/dev/promotion-rule", {"approval": True})
    pending = await api(f"POST {url}a,b", body, actor=ANNA, status=409)
    assert (await deployments(api)).keys() == versions.keys()
    await api(f"POST promotions/{pending['promotion']}/approve", {})

    now = await deployments(api)
    assert {name: now[name]["version"] for name in versions} == versions
    assert (now["a"]["source"], now["b"]["source"]) == ("console", "console")
    settings = (await api("GET environments/dev/files"))["files"]["environments/dev.yaml"]
    assert "a: 1" in settings
    assert "desk.dev" in settings


async def test_a_single_process_creates_its_environment_and_obeys_its_rule(api):
    url, edited = "apply?environment=dev&process=greet", {"files": {PATH: GREET + "# new\n"}}

    created = await api(f"POST {url}&instead_of=none", {"files": {PATH: GREET}}, actor=ANNA)
    await api(f"POST {url}&instead_of=none", edited, status=409)
    await api("POST apply?environment=dev&process=other", edited, status=400)
    await api("POST environments/dev/promotion-rule", {"approval": True})
    pending = await api(f"POST {url}", edited, actor=ANNA, status=409)

    first = created["processes"][0]["version"]
    assert (await deployments(api))["greet"]["version"] == first
    await api(f"POST promotions/{pending['promotion']}/approve", {})
    assert (await deployments(api))["greet"]["version"] != first
    late = c.ActivateVersion(environment="dev", process="greet", version=first, replaces="none")
    assert isinstance(await api.node.commit_command(activate_version=late), Rejected)
