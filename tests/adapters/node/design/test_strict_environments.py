"""A strict environment refuses a new version with a coded warning on every path."""

from dataclasses import replace

import pytest

from molecule.access.policy import ADMIN, ActorKind
from tests.adapters.node.access.callers import user
from tests.fakes.replaying_node import ReplayingNode
from tests.fakes.working_node import working_node

PROCESS = "processes/job.yaml"
SAFE = """\
molecule: 2
process: job
steps:
  - {id: first, type: sql.upsert, connection: db, table: own, match: id, timeout: 1m}
"""
RISKY = SAFE.replace("table: own", "table: shared")
ACCEPTED = RISKY.replace("timeout: 1m", "accept_warnings: [shared_table]")
EXTRACT = "{id: read, type: sql.extract, connection: erp}"
APPLY, PLAN = "POST apply?environment=prod", "POST apply/plan?environment=prod"
HUB = replace(user("deployer"), kind=ActorKind.HUB, name="user:ben")


def repository(process, environment="prod", strict="true"):
    settings = f"environment: {environment}\nstrict: {strict}\n"
    settings += "connections: {db: {url: 'sqlite:////tmp/unused.db'}}\n"
    files = {
        PROCESS: process,
        "processes/rival.yaml": ACCEPTED.replace("job", "rival"),
        "connections/db.yaml": "{connection: db, connector: sql}",
        f"environments/{environment}.yaml": settings,
    }
    return {"files": files}


class Node(ReplayingNode):
    @property
    def active(self):
        deployment = self.working.node.state.deployments.get(("prod", "job"))
        return deployment and deployment.version

    async def refused(self, request, body, actor=ADMIN):
        before = self.active
        problem = await self.api(request, body, status=422, actor=actor)
        (finding,) = problem["findings"]
        assert (finding["file"], finding["line"], self.active) == (PROCESS, 4, before)
        assert "`source_version: updated_at`" in finding["hint"]
        assert "adding `accept_warnings: [shared_table]` to step first" in finding["hint"]
        assert finding["code"] == "shared_table"


@pytest.fixture
async def node(tmp_path):
    async with working_node(tmp_path) as working:
        yield Node(working)


async def test_every_path_refuses_until_the_file_accepts(node):
    await node.refused(APPLY, repository(RISKY))
    await node.api(APPLY, repository(SAFE))
    await node.refused(PLAN, repository(RISKY))
    await node.refused(APPLY, repository(RISKY), HUB)
    await node.refused(f"{APPLY}&process=job", {"files": {PROCESS: RISKY}})

    lenient = await node.api("POST apply?environment=dev", repository(RISKY, "dev", "false"))
    assert [each[-14:] for each in lenient["warnings"]] == ["[shared_table]"]
    promotion = {"environment": "prod", "from_environment": "dev"}
    await node.refused("POST processes/job/promote", promotion)
    await node.refused("POST processes/job/promote", promotion | {"plan": True})
    never_ran = {"environment": "prod", "version": lenient["processes"][0]["version"]}
    await node.refused("POST processes/job/rollback", never_ran)

    safe = node.active
    assert (await node.api(APPLY, repository(ACCEPTED)))["warnings"] == []
    assert node.active != safe


async def test_turning_it_on_names_the_processes_and_stops_nothing(node):
    await node.api(APPLY, repository(RISKY, strict="false"))
    risky = node.active
    for request in (PLAN, f"{APPLY}&settings_only=true"):
        (named,) = [
            warning
            for warning in (await node.api(request, repository(RISKY)))["warnings"]
            if warning.startswith("job keeps running, but prod is strict")
        ]
        assert named.endswith("shared_table")
    await node.api(APPLY, repository(RISKY))
    await node.refused(APPLY, repository(RISKY.replace("1m", "2m")))

    await node.api(APPLY, repository(SAFE))
    await node.refused(APPLY, repository(RISKY))
    await node.api("POST processes/job/rollback", {"environment": "prod"})
    assert node.active == risky
    await node.api(APPLY, repository(SAFE))
    await node.api(APPLY, repository(RISKY), actor=HUB)
    assert node.active == risky


async def test_another_switch_keeps_the_setting(node):
    await node.api(APPLY, repository(SAFE))
    await node.api("POST environments/prod/switches", {"record_documents": True})
    await node.refused(f"{APPLY}&process=job", {"files": {PROCESS: RISKY}})


async def test_the_api_and_the_designer_show_the_code_of_a_refusal(node):
    await node.api(APPLY, repository(SAFE, strict="false"))
    unversioned = SAFE.rpartition("  - ")[2].replace("first", "second").replace("own", "lines")
    files = {PROCESS: SAFE.replace("timeout: 1m", "source_version: v") + f"  - {unversioned}"}
    linted = (await node.api("POST lint", {"environment": "prod", "files": files}))["findings"]
    refused = (await node.api(f"{APPLY}&process=job", {"files": files}, status=422))["findings"]
    errors = [each for each in linted if each["severity"] == "error"]
    assert [each["code"] for each in (*errors, *refused)] == ["missing_source_version"] * 2


def writer(name, trigger, steps):
    text = f"{{molecule: 2, process: {name}, trigger: {trigger}, steps: [{steps}]}}"
    return {f"processes/{name}.yaml": text}


@pytest.mark.parametrize(
    ("trigger", "steps", "code"),
    [
        (
            "{type: manual}",
            "{id: put, type: sql.upsert, connection: db, table: t, match: id}",
            "shared_table",
        ),
        (
            "{type: sql.replicate, method: full, connection: erp, tables: ['*']}",
            EXTRACT + ", {id: put, type: sql.write, connection: db}",
            "shared_prefix",
        ),
    ],
)
async def test_a_single_process_is_compared_with_the_deployed_ones(node, trigger, steps, code):
    def files(environment, name):
        addresses = "{db: {url: 'sqlite:////srv/a.db'}, erp: {url: 'sqlite:////srv/b.db'}}"
        return writer(name, trigger, steps) | {
            "connections/db.yaml": "{connection: db, connector: sql}",
            "connections/erp.yaml": "{connection: erp, connector: sql}",
            f"environments/{environment}.yaml": (
                f"{{environment: {environment}, strict: {str(code == 'shared_table').lower()}, "
                f"connections: {addresses}}}"
            ),
        }

    await node.api(APPLY, {"files": files("prod", "first")})
    await node.api("POST apply?environment=dev", {"files": files("dev", "second")})
    for request, body in (
        ("POST processes/second/promote", {"environment": "prod", "from_environment": "dev"}),
        (f"{APPLY}&process=second", {"files": writer("second", trigger, steps)}),
        (APPLY, {"files": files("prod", "second")}),
    ):
        (finding,) = (await node.api(request, body, status=422))["findings"]
        assert (finding["code"], finding["where"]) == (code, "put")
    await node.api(f"{APPLY}&prune=true", {"files": files("prod", "second")})


async def test_the_switch_names_the_processes(node):
    await node.api(APPLY, repository(RISKY, strict="false"))
    switches = await node.api("POST environments/prod/switches", {"strict": True})
    assert switches["strict"]
    assert [each.partition(",")[0] for each in switches["warnings"]] == ["job keeps running"]
    await node.refused(f"{APPLY}&process=job", {"files": {PROCESS: RISKY.replace("1m", "2m")}})


async def test_a_second_writer_of_a_table_is_refused_and_the_active_one_is_not(node):
    save = "{id: save, type: sql.upsert, connection: db, table: t, match: [id]%s}"
    writer = "molecule: 2\nprocess: %s\nsteps:\n  - " + save
    files = repository(writer % ("job", ""))["files"]
    await node.api(APPLY, {"files": files})
    for request in (PLAN, APPLY):
        added = {"processes/other.yaml": writer % ("other", "")}
        (finding,) = (await node.api(request, {"files": files | added}, status=422))["findings"]
        assert finding["file"] == "processes/other.yaml"
        assert "accept_warnings: [shared_table]" in finding["hint"]
    added = {"processes/other.yaml": writer % ("other", ", source_version: v")}
    (finding,) = (await node.api(APPLY, {"files": files | added}, status=422))["findings"]
    assert finding["file"] == "processes/other.yaml"
    assert "change job first" in finding["hint"]
    added = {"processes/other.yaml": writer % ("other", ", accept_warnings: [shared_table]")}
    await node.api(APPLY, {"files": files | added})
    # Two writers can get their versions one at a time.
    added = {"processes/other.yaml": writer % ("other", ", source_version: v")}
    (warning,) = (await node.api(APPLY, {"files": files | added}))["warnings"]
    assert warning.startswith(f"{PROCESS}:4:5 save: the process other also writes t")


async def test_a_new_delete_is_refused_until_the_active_upsert_remembers_deletes(node):
    step = "{id: put, type: sql.%s, connection: db, table: t, match: [id], source_version: v%s}"
    files = repository(SAFE)["files"] | writer("save", "{type: manual}", step % ("upsert", ""))
    await node.api(APPLY, {"files": files})
    added = writer("remove", "{type: manual}", step % ("delete", ""))
    for request, body in ((APPLY, files | added), (f"{APPLY}&process=remove", added)):
        (finding,) = (await node.api(request, {"files": body}, status=422))["findings"]
        assert finding["file"] == "processes/remove.yaml"
        assert "change save first" in finding["hint"]
        assert "`remember_deletes: true`" in finding["hint"]
    fixed = writer("save", "{type: manual}", step % ("upsert", ", remember_deletes: true"))
    assert not (await node.api(APPLY, {"files": files | added | fixed}))["warnings"]
