"""A hub names the sites that an operation on an environment does not cover."""

import asyncio
import re

import pytest
import pytest_asyncio

from molecule.cli.main import main
from molecule.model.operations.catalog import named_operations
from molecule.model.operations.declaration.coverage import HubOnly
from tests.cluster.hybrid.harness import Hybrid, Spec
from tests.cluster.hybrid.office import process

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

HUB_ONLY = {n: o for n, o in named_operations().items() if isinstance(o.coverage, HubOnly)}
LOG = {"id": "a", "type": "log", "message": "b"}
PERSON = {"key_name": "patient", "key_value": "p-1"}
BODIES = {
    "SET_QUOTA": {"running": 5},
    "SET_PROMOTION_RULE": {"owner": False},
    "CHANGE_BINDING": {"credential": "env:KEY", "destinations": ["a.example.com"]},
    "SET_OUTBOUND": {"hosts": ["a.example.com"]},
    "ALLOW_OUTBOUND": {"hosts": ["b.example.com"]},
    "ERASE": PERSON,
    "EXPORT_DATA": PERSON,
    "SET_RETENTION_POLICY": {"kept_ms": 86_400_000},
}
LAST = {"DELETE_PROCESS", "ROTATE_STORAGE_KEYS"}
NEEDS_A_RESTORE = {"RELEASE_PROCESS", "RECONCILE_KEYS"}
REFUSED_WITHOUT_THE_HUB = {
    *("SET_RETENTION_POLICY", "UNSET_RETENTION_POLICY", "PLACE_HOLD", "RELEASE_HOLD")
}
ATTACHED = {"remote": ["east"], "both": ["east", "hub"], "central": []}


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def hub(tmp_path_factory):
    """A hub of its own, because encryption cannot be switched off again."""
    async with Hybrid(tmp_path_factory.mktemp("uncovered"), {"east": Spec()}) as hybrid:
        for name, sites in ATTACHED.items():
            if sites:
                await hybrid.hub.put(f"/api/v1/environments/{name}/sites", {"sites": sites})
            files = process(f"in-{name}", LOG) | process(f"kept-in-{name}", LOG)
            files[f"environments/{name}.yaml"] = f"environment: {name}\n"
            await hybrid.hub.deployed(files, name)
        yield hybrid.hub


@pytest.mark.parametrize("environment", ATTACHED)
async def test_each_operation_that_misses_the_sites_refuses_or_names_them(
    hub, environment, tmp_path
):
    bodies = BODIES | {"SET_BACKUP_SETTINGS": {"to": str(tmp_path)}}
    names = {
        "environment": environment,
        "process": f"in-{environment}",
        "name": "a",
        "partner": "a",
    }
    document = (await hub.get("/api/openapi.json")).json()
    refused, outcomes = {}, {}
    for name in sorted(HUB_ONLY, key=lambda name: name in LAST):
        route = HUB_ONLY[name].route
        described = document["paths"][f"/api/v1{route.template}"][route.method.lower()]
        model = described["responses"]["200"]["content"]["application/json"]["schema"]["$ref"]
        schema = document["components"]["schemas"][model.rpartition("/")[2]]
        assert "sites_not_covered" in schema["properties"], name
        if name in NEEDS_A_RESTORE:
            continue
        body = bodies.get(name, {}) if "requestBody" in described else None
        path = f"/api/v1{route.template.format_map(names)}"
        response = await hub.request(route.method, path, json=body)
        if not response.is_success:
            refused[name] = response.text
            continue
        entries = response.json().get("sites_not_covered", [])
        if "{" in route.template:
            assert {each["environment"] for each in entries} <= {environment}, name
        outcomes[name] = [
            (each["sites"], each["runs_at_hub"], "not site east" in each["message"])
            for each in entries
            if each["environment"] == environment
        ]

    expected = [(["east"], environment == "both", True)] if ATTACHED[environment] else []
    assert outcomes == dict.fromkeys(outcomes, expected)
    assert refused.keys() == (REFUSED_WITHOUT_THE_HUB if environment == "remote" else set()), (
        refused
    )


async def test_a_site_answers_for_itself_without_the_field(hub):
    headers = {"molecule-site": "east"}
    response = await hub.request("GET", "/api/v1/environments", headers=headers)

    assert response.json().keys() == {"items", "next"}


async def test_a_caller_learns_no_site_and_no_environment_beyond_its_rights(hub):
    await hub.put("/api/v1/roles/reader", {"permissions": ["environment.list"]})
    body = {"name": "reader", "role": "reader", "environment": "remote"}
    token = (await hub.post("/api/v1/tokens", body)).json()["token"]

    headers = {"authorization": f"Bearer {token}"}
    response = await hub.request("GET", "/api/v1/environments", headers=headers)

    (entry,) = response.json()["sites_not_covered"]
    assert (entry["environment"], entry["sites"]) == ("remote", ["*"])
    assert "east" not in response.text


@pytest.mark.parametrize(
    ("command", "advice"),
    [
        ("environment encryption enable remote --yes", "environment encryption enable remote"),
        ("environment outbound set remote --host a.example.com", "environment outbound set remote"),
        ("environment quota remote --rate 1/1h", "environment quota remote"),
        ("environment show remote", "environment show remote --site SITE"),
        ("erase --track patient=p-1 --yes", "erase --environment remote --track NAME=VALUE --site"),
    ],
)
async def test_a_change_fails_and_each_command_says_what_to_run_at_the_sites(
    hub, capsys, command, advice
):
    code = await asyncio.to_thread(main, [*command.split(), "--context", str(hub.context_file)])

    printed = capsys.readouterr()
    assert code == (0 if "show" in command else 1), printed
    assert (
        "covers only the hub, not site east. Environment remote runs only at sites" in printed.err
    )
    assert f"each site, run: molecule {advice}" in printed.err
    if command.startswith("environment"):
        assert "sites_not_covered east" in " ".join(printed.out.split())
    else:
        assert "usage" not in printed.err


@pytest.mark.parametrize(
    "command",
    ["retention scrub --wait", "retention purge --yes", "environment encryption rotate-key"],
)
async def test_a_command_for_the_whole_cluster_names_the_sites(hub, capsys, command):
    await hub.put("/api/v1/environments/central/encryption", {})
    code = await asyncio.to_thread(main, [*command.split(), "--context", str(hub.context_file)])

    printed = capsys.readouterr().err
    assert code == 1, printed
    assert "covers only the hub, not site east. Environment remote runs only at sites" in printed
    assert f"each site, run: molecule {command.removesuffix(' --yes')}" in printed


async def test_the_compliance_check_leaves_the_sites_storage_open(hub, capsys):
    await asyncio.to_thread(main, ["doctor", "--compliance", "--context", str(hub.context_file)])

    printed = " ".join(capsys.readouterr().out.split())
    assert printed.count("both, remote: this check covers only the hub, not east") == 2, printed
    assert "MANUAL disposal" in printed


async def test_attaching_names_the_protections_that_stay_at_the_hub(hub):
    async def advice(*sites):
        response = await hub.put(f"{path}/sites", {"sites": sites})
        return re.findall(r"run `molecule (\w+ \w+)", " ".join(response.json()["warnings"]))

    path = "/api/v1/environments/later"
    files = process("later", LOG)
    await hub.deployed(files | {"environments/later.yaml": "environment: later\n"}, "later")
    for method, part, body in (
        ("PUT", "encryption", None),
        ("PUT", "outbound", BODIES["SET_OUTBOUND"]),
        ("POST", "quota", BODIES["SET_QUOTA"]),
        ("POST", "credential-bindings", BODIES["CHANGE_BINDING"]),
        ("PUT", "retention", BODIES["SET_RETENTION_POLICY"]),
        ("PUT", "holds/case-1", {}),
    ):
        (await hub.request(method, f"{path}/{part}", json=body)).raise_for_status()

    assert await advice("hub") == []
    assert await advice("hub", "east") == [
        *("environment encryption", "environment outbound", "environment quota"),
        *("credential bind", "retention set", "retention hold"),
    ]
    path = "/api/v1/environments/unprotected"
    assert await advice("east") == ["environment encryption"]  # It covers the whole hub.
