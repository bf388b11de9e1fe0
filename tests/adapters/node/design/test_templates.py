"""The API describes the order-to-cash template, and renders it."""

import pytest
import yaml

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.imported import catalog
from molecule.definition.resources.lookup_tables import read_table
from molecule.definition.syntax.findings import Findings
from molecule.design import order_to_cash
from molecule.model.schemas.design.templates import TemplateChoices
from tests.unit.rehearsal.case_runner import REGISTRY

URL = "templates/order-to-cash"
CHOICES = {"shop": "woocommerce", "erp": "odoo", "environment": "test", "first_day": "2026-03-01"}


async def test_the_files_have_the_choices(api):
    rows = {"taxes": [["A;B 7%", 'Food, "7%"']]}
    files = (await api(f"POST {URL}", CHOICES | {"rows": rows, "owner": "no"}))["files"]

    table = read_table("taxes", files["tables/taxes.csv"].encode(), Findings("taxes.csv", limit=9))
    assert table.rows["A;B 7%"]["erp_tax"] == 'Food, "7%"'
    assert files["tables/payment-methods.csv"] == "shop_method,erp_journal\n"
    assert yaml.safe_load(files["processes/flow/take-orders.yaml"])["owner"] == "no"
    settings = yaml.safe_load(files["environments/test.yaml"])
    assert settings["values"] == {"first_order_day": "2026-03-01"}
    folders = {path.split("/")[1] for path in files if path.startswith("processes/")}
    assert folders == {"flow", "odoo", "woocommerce"}


async def test_a_wrong_choice_is_refused(api):
    wrong = {"erp": "woocommerce", "first_day": "March", "values": {"a": ""}, "rows": {"b": []}}
    for name, value in wrong.items():
        await api(f"POST {URL}", CHOICES | {name: value}, status=400)


@pytest.mark.slow
async def test_each_folder_is_a_choice_with_valid_lists(api):
    choices = await api(f"GET {URL}", model=TemplateChoices)
    for role in order_to_cash.ROLES:
        assert [part["name"] for part in choices[role]] == order_to_cash.names(role)
    for part in choices["shop"] + choices["erp"]:
        name, columns = part["name"], part["tables"]
        assert list(columns) == ["taxes", "payment-methods"]
        connector = "odata" if b"protocol: odata" in catalog.content(name) else "http"
        for listing in filter(None, (column["listing"] for column in columns.values())):
            files = {
                "processes/list.yaml": listing.encode(),
                f"connectors/{name}.yaml": catalog.content(name),
                f"connections/{name}.yaml": f"connection: {name}\nconnector: {connector}".encode(),
            }
            assert [each.what for each in lint(files, REGISTRY, Limits()).faults] == []
