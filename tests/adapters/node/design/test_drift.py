"""An apply with `overwrite` reports the changes made in the console that it replaces."""

import pytest

from molecule.access.policy import ADMIN
from molecule.api.schemas.responses import Applied
from molecule.api.schemas.versions import ApplyPlanShape
from molecule.node.access.promotion_rules import RULES, PromotionRule
from tests.adapters.node.deployment_site import DESK, DEV, FILES, GREET, ORDERS
from tests.adapters.node.one_node import WITHIN_S

LOOKUP = GREET + "  - {id: find, type: lookup, table: names, by: greeting, set: {n: name}}\n"
TABLE = "key,name\na,Ada\n"
REPOSITORY = FILES | {"processes/greet.yaml": LOOKUP, "tables/names.csv": TABLE}
ORDERS_FILE = {"processes/orders.yaml": ORDERS}
MOVED = DEV.replace("desk.dev", "desk.test")
ADDRESS = "connections.desk.base_url"


async def apply(api, files, query="", status=200, **options):
    model = Applied if status == 200 else None
    url = f"POST apply?environment=dev{query}"
    return await api(url, {"files": files, **options}, status=status, model=model)


async def drift(api, files, query=""):
    url = f"POST apply/plan?environment=dev{query}"
    return (await api(url, {"files": files, "overwrite": True}, model=ApplyPlanShape))["drift"]


@pytest.mark.parametrize(
    ("process", "path", "text", "kind", "name"),
    [
        ("orders", "processes/orders.yaml", ORDERS + "# new\n", "process", None),
        ("orders", "connections/desk.yaml", DESK + "# new\n", "connection", None),
        ("greet", "tables/names.csv", TABLE + "b,Ben\n", "table", None),
        ("orders", "environments/dev.yaml", MOVED, "setting", ADDRESS),
    ],
)
async def test_a_console_change_is_drift_until_the_files_contain_it(
    api, *, process, path, text, kind, name
):
    await apply(api, REPOSITORY)
    own = f"processes/{process}.yaml"
    await apply(api, {own: REPOSITORY[own], path: text}, f"&process={process}")
    (found,) = await drift(api, REPOSITORY)
    assert (found["kind"], found["name"]) == (kind, name or path)
    assert found["was"] == "https://desk.test" if name else f"--- before/{path}" in found["diff"]

    index = api.node.state.index
    refusal = await apply(api, REPOSITORY, "&refuse_drift=true", status=409)
    assert found["name"] in refusal["detail"]
    assert api.node.state.index == index

    exported = (await api("GET environments/dev/files"))["files"]
    assert (await apply(api, exported, "&refuse_drift=true"))["drift"] == []
    assert await drift(api, REPOSITORY) == []  # The repository may now change it again.


async def test_an_overwrite_replaces_and_says_how_to_restore(api):
    await apply(api, REPOSITORY)
    edited = {"processes/orders.yaml": ORDERS + "# new\n", "environments/dev.yaml": MOVED}
    version = (await apply(api, edited, "&process=orders"))["processes"][0]["version"]
    result = await apply(api, REPOSITORY, overwrite=True)
    assert [entry["name"] for entry in result["drift"]] == ["processes/orders.yaml", ADDRESS]
    warnings = "\n".join(result["warnings"])
    assert f"rollback orders --environment dev --to {version[:12]}" in warnings
    assert 'set it to "https://desk.test" in environments/dev.yaml' in warnings
    assert await drift(api, REPOSITORY) == []


async def test_a_change_that_only_the_files_make_is_not_drift(api):
    await apply(api, REPOSITORY)
    edited = {"processes/greet.yaml": LOOKUP + "# new\n"}
    await apply(api, edited, "&process=greet")
    others = {"tables/names.csv": TABLE + "b,Ben\n", "environments/dev.yaml": MOVED}
    assert await drift(api, REPOSITORY | edited | others) == []


async def test_an_earlier_console_change_stays_drift_after_another(api):
    await apply(api, REPOSITORY)
    await apply(api, ORDERS_FILE | {"connections/desk.yaml": DESK + "# new\n"}, "&process=orders")
    edited = {"processes/orders.yaml": ORDERS + "# new\n"}
    await apply(api, edited, "&process=orders")
    assert [entry["name"] for entry in await drift(api, REPOSITORY | edited)] == [
        "connections/desk.yaml"
    ]


async def test_a_switched_trigger_is_drift(api):
    await apply(api, REPOSITORY)
    await apply(api, ORDERS_FILE, "&process=orders&trigger_on=false")
    assert await drift(api, REPOSITORY) == [
        {"kind": "setting", "name": "triggers.orders", "was": None, "becomes": True}
    ]


async def test_a_process_from_the_console_is_drift_only_if_it_is_pruned(api):
    await apply(api, REPOSITORY)
    await apply(api, {"processes/new.yaml": GREET.replace("greet", "new")}, "&process=new")
    assert await drift(api, REPOSITORY) == []
    assert [entry["process"] for entry in await drift(api, REPOSITORY, "&prune=true")] == ["new"]


async def test_a_pending_request_neither_creates_nor_hides_drift(api):
    await apply(api, REPOSITORY)
    await apply(api, ORDERS_FILE | {"environments/dev.yaml": MOVED}, "&process=orders")
    rule = RULES.put("dev", PromotionRule(approval=True))
    await api.site.records.commit(ADMIN, [rule], within_s=WITHIN_S)
    pending = {"environments/dev.yaml": DEV.replace("desk.dev", "x.dev") + "values: {a: 1}\n"}
    await apply(api, ORDERS_FILE | pending, "&process=orders", status=409)
    response = await apply(api, REPOSITORY, status=409, overwrite=True)
    assert response["code"] == "approval_required"
    assert [entry["name"] for entry in response["drift"]] == [ADDRESS]
    assert ADDRESS in response["detail"]


async def test_a_shared_file_that_one_process_changed_is_exported_on_request(api):
    other = {"processes/other.yaml": LOOKUP.replace("process: greet", "process: other")}
    await apply(api, REPOSITORY | other)
    await apply(api, other | {"tables/names.csv": TABLE + "b,Ben\n"}, "&process=other")
    assert (await api("GET environments/dev/files", status=409))["differing"]
    files = (await api("GET environments/dev/files?newest=true"))["files"]
    assert files["tables/names.csv"].endswith("b,Ben\n")
    assert await drift(api, files) == []


async def test_a_switch_of_the_environment_is_drift(api):
    await apply(api, REPOSITORY)
    await api("POST environments/dev/switches", {"record_documents": True, "draft_writes": True})
    names = [entry["name"] for entry in await drift(api, REPOSITORY)]
    assert names == ["draft_writes", "record_documents.*"]


async def test_undoing_a_rollback_is_drift_but_a_revert_in_the_files_is_not(api):
    broken = REPOSITORY | {"processes/orders.yaml": ORDERS + "# broken\n"}
    await apply(api, REPOSITORY)
    await apply(api, broken)
    assert await drift(api, REPOSITORY) == []
    await api("POST processes/orders/rollback", {"environment": "dev"})
    assert await drift(api, REPOSITORY | {"processes/orders.yaml": ORDERS + "# fixed\n"}) == []
    (warning,) = (text for text in (await apply(api, broken))["warnings"] if "drift" in text)
    assert "undid the rollback of orders" in warning
