"""A plan names the processes that a change to a schema or a shared connection affects."""

import pytest

from molecule.cli.authoring import plan_output
from molecule.model.errors import InvalidProcess
from tests.adapters.node.deployment_site import DESK, DEV, FILES, GREET, ORDERS

RETURNS = {"processes/returns.yaml": ORDERS.replace("orders", "returns").replace("POST", "PUT")}
PLAN = "POST apply/plan?environment=dev&process=returns"


def outcomes(plan):
    return [(one["name"], one["process"], one["outcome"]) for one in plan["affected"]]


async def test_a_new_process_shows_only_what_it_changes_in_a_shared_connection(api):
    await api.site.apply()
    files = RETURNS | {"connections/desk.yaml": DESK}
    same = await api(PLAN, {"files": files})
    files |= {
        "connections/desk.yaml": f"{DESK}# edited\n",
        "environments/dev.yaml": DEV.replace("desk.dev", "other.dev"),
    }
    moved = await api(PLAN, {"files": files})

    assert (same["affected"], same["warnings"]) == ([], [])
    assert "connections/desk" not in same["diff"]
    assert "--- before/connections/desk.yaml" in moved["diff"]
    assert outcomes(moved) == [("desk", "orders", "keeps_copy"), ("desk", "orders", "new_settings")]
    (warning,) = moved["warnings"]
    assert 'orders, for which base_url changes from "https://desk.dev" to "https://other' in warning


async def test_a_changed_schema_names_its_users_and_the_steps_that_it_breaks(api, capsys):
    greet = GREET.replace("steps:", "steps:\n  - {id: check, type: validate, schema: person}")
    person = "schema: person\nfields: {name: text}\n"
    files = FILES | {"processes/greet.yaml": greet, "schemas/person.yaml": person}
    wave = {"processes/wave.yaml": greet.replace("process: greet", "process: wave")}
    await api.site.apply_files(files | wave)
    assert (await api.site.plan_of(files))["affected"] == []

    files["schemas/person.yaml"] = person.replace("name", "names")
    with pytest.raises(InvalidProcess) as refusal:
        await api.site.plan_of(files | wave)
    assert [(one.file, one.where, one.hint) for one in refusal.value.findings] == [
        ("processes/greet.yaml", "steps[1].to.greeting", "did you mean names?"),
        ("processes/wave.yaml", "steps[1].to.greeting", "did you mean names?"),
    ]

    files["processes/greet.yaml"] = greet.replace("& name", "& names")
    plan = await api.site.plan_of(files)
    plan_output.show(plan, form="table")

    assert outcomes(plan) == [("person", "greet", "redeployed"), ("person", "wave", "keeps_copy")]
    assert "schema person: wave keeps its own copy" in capsys.readouterr().out
    await api.site.apply_files(files)
    assert (await api.site.plan_of(files))["affected"] == []
