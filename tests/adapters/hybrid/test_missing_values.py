"""Which sites a hub names if a process reads a value that they lack."""

import json

import pytest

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
