"""Which sites a hub names if a process reads a value that they lack."""

import json
from types import SimpleNamespace

import pytest

from molecule.access.policy import ADMIN
from molecule.hybrid.recovery import held_changes
from molecule.model.operations.deployments import PROMOTE, ROLL_BACK
from tests.adapters.hybrid.test_moves import hub  # noqa: F401


@pytest.mark.parametrize(
    ("shared", "runs_at", "expected"),
    [
        ({}, [], "plant, south"),
        ({}, ["north", "south"], "south"),
        ({}, ["north"], None),
        ({"dock": "D0"}, [], None),
        ({"dock": None}, [], None),
    ],
)
async def test_an_attachment_names_the_sites_without_a_value(hub, shared, runs_at, expected):  # noqa: F811
    step = {"id": "note", "type": "log", "message": "at ${$environment.values.dock}"}
    process = {"molecule": 2, "process": "ship", "steps": [step]}
    process |= {"options": {"runs_at": runs_at}} if runs_at else {}
    settings = {"environment": "dev", "values": shared, "sites": {"north": {"values": {"dock": 1}}}}
    await hub.attach("north")
    await hub.apply_files(
        {"processes/ship.yaml": json.dumps(process), "environments/dev.yaml": json.dumps(settings)}
    )
    plan = await hub.tenants.gate.moves.of_clusters("dev", ["north", "south", "plant"])
    warning = f"$environment.values.dock is not set at {expected}, but is read there by ship"
    assert [each.partition(":")[0] for each in plan.warnings] == ([warning] if expected else [])


@pytest.mark.parametrize("operation", [ROLL_BACK, PROMOTE])
async def test_a_change_of_version_names_the_visible_sites_without_a_field(hub, operation):  # noqa: F811
    step = {"id": "note", "type": "log", "message": "at ${$environment.values.dock.gate}"}
    process = {"molecule": 2, "process": "ship", "steps": [step]}
    sites = {name: {"values": {"dock": {"door": 2}}} for name in ("south", "plant")}
    settings = {"environment": "dev", "values": {"dock": {"gate": 1}}, "sites": sites}
    await hub.attach("north", "south", "plant")
    await hub.apply_files(
        {"processes/ship.yaml": json.dumps(process), "environments/dev.yaml": json.dumps(settings)}
    )
    context = SimpleNamespace(
        state=lambda: hub.node.state, sources=hub.sources, records=hub.records
    )
    clusters = SimpleNamespace(actor=ADMIN, permits=lambda site, _: site != "plant")
    (warning,) = await held_changes.unset_values(context, operation, "dev", clusters)
    assert warning.startswith("$environment.values.dock.gate is not set at south, but is read")
