"""Lint, the plan, `apply` and a stored version state the same guarantees."""

from dataclasses import replace

import pytest

from tests.fakes.replaying_node import ReplayingNode
from tests.fakes.working_node import working_node

PATH = "processes/job.yaml"
FILES = {
    PATH: """\
molecule: 2
process: job
accept_warnings: [missing_once_per]
steps:
  - {id: read, type: http.paginate, connection: api, path: /invoices, by: link}
  - {id: pay, type: http.request, connection: api, method: POST, path: /pay}
""",
    "connections/api.yaml": "connection: api\nconnector: http\n",
    "environments/dev.yaml": "environment: dev\nconnections: {api: {base_url: 'http://127.0.0.1:9'}}\n",
}


@pytest.fixture
async def node(tmp_path):
    async with working_node(tmp_path) as working:
        yield ReplayingNode(working)


async def deploy(node, route):
    (process,) = (await node.api(f"POST {route}?environment=dev", {"files": FILES}))["processes"]
    return process


async def stored(node, process):
    return (await node.api(f"GET processes/job/versions/{process['version']}"))["guarantees"]


async def test_every_view_has_the_same_lines_and_an_unchanged_process_has_none(node):
    linted = (await node.api("POST lint", {"files": FILES}))["guarantees"][PATH]
    assert [(one["topic"], one["steps"]) for one in linted] == [
        ("once", ["pay"]),
        ("turns", []),
        ("unprotected", ["pay"]),
    ]
    planned, applied = await deploy(node, "apply/plan"), await deploy(node, "apply")
    assert planned["guarantees"] == applied["guarantees"] == await stored(node, applied) == linted
    assert (await deploy(node, "apply/plan"))["guarantees"] == []


async def test_a_version_of_an_earlier_release_claims_no_turns_until_it_is_applied_again(node):
    applied = await deploy(node, "apply")
    versions, name = node.working.node.state.versions, ("job", applied["version"])
    versions[name] = replace(versions[name], traits=("reads_list",))

    lines = await stored(node, applied)
    assert "turns" not in [one["topic"] for one in lines]
    assert lines[-1]["fix"].startswith("Apply the process again")
    assert (await deploy(node, "apply"))["guarantees"] == applied["guarantees"]
    assert await stored(node, applied) == applied["guarantees"]
