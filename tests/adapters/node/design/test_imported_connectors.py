"""Imported connectors in the design API, and in deployed environments."""

import base64

from molecule.api.design.connector_models import ImportedConnector, ImportedOperations
from tests.connectors.openapi import shop


async def test_a_draft_can_use_an_import_before_it_is_deployed(api):
    body = {"name": "shop", "base64": base64.b64encode(shop.SHOP.encode()).decode()}
    result = await api(
        "POST connectors/import", body | {"tags": ["orders"]}, model=ImportedConnector
    )
    files = {"connectors/shop.yaml": result["connector"]}

    listed = await api("POST connectors/operations", {"files": files}, model=ImportedOperations)

    read, write = listed["items"]
    assert (read["type"], read["category"], read["effect"]) == (
        "shop.listOrders",
        "imported",
        "pure",
    )
    assert (read["system"], read["title"], read["icon"]) == ("shop", "List orders", "globe")
    assert write["fields"]["properties"]["connection"]["x-connector"] == "http"
    assert write["inputs"]["body"] == {"$ref": "#/schemas/Order"}
    assert "sku" in listed["schemas"]["shop"]["Order"]["properties"]
    refused = await api("POST connectors/import", body | {"name": "http"}, status=400)
    assert "built-in connector" in refused["detail"]


async def test_an_export_keeps_the_version_of_a_process_with_several_operations(api):
    files = {path: text.decode() for path, text in shop.repository("type: shop.refund").items()}
    files["processes/q.yaml"] = """\
molecule: 2
process: q
steps:
  - {id: read, type: shop.listOrders, connection: shop}
  - {id: write, type: shop.createOrder, connection: shop}
"""
    await api.site.apply_files(files)

    exported = await api("GET environments/dev/files")
    plan = await api("POST apply/plan?environment=dev", {"files": exported["files"]})

    assert not plan["changes"]


async def test_an_environment_has_the_operations_of_all_its_versions(api):
    files = {path: text.decode() for path, text in shop.repository("type: shop.refund").items()}
    files["processes/q.yaml"] = shop.process("type: shop.listOrders", "q")
    await api.site.apply_files(files)

    listed = await api("POST connectors/operations", {"environment": "dev"})
    exported = await api("GET environments/dev/files")
    plan = await api("POST apply/plan?environment=dev", {"files": exported["files"]})

    assert [item["type"] for item in listed["items"]] == ["shop.listOrders", "shop.refund"]
    assert not plan["changes"]


async def test_a_confirmed_proposal_names_its_steps_and_survives_an_export(api):
    text = shop.SHOP.replace("name: limit", "name: page").replace("maximum: 100", "minimum: 1")
    files = {path: one.decode() for path, one in shop.repository("type: shop.listOrders").items()}
    body = {"name": "shop", "base64": base64.b64encode(text.encode()).decode(), "processes": files}
    (proposal,) = (await api("POST connectors/import", body, model=ImportedConnector))["proposals"]
    assert (proposal["name"], proposal["is_confirmed"]) == ("listOrders", False)
    assert proposal["steps"][0].startswith("processes/p.yaml:4: step it outputs the items")

    result = await api("POST connectors/import", body | {"confirm": ["listOrders"]})
    await api.site.apply_files(files | {"connectors/shop.yaml": result["connector"]})

    (listed,) = (await api("POST connectors/operations", {"environment": "dev"}))["items"]
    assert listed["fields"]["properties"]["paginate"]["default"] == "page"
    exported = await api("GET environments/dev/files")
    plan = await api("POST apply/plan?environment=dev", {"files": exported["files"]})
    assert not plan["changes"]
