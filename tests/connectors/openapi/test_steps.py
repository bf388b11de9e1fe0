"""Imported operations as steps: requests, effects, lint, versions and test cases."""

import json
from dataclasses import replace

import pytest

from molecule.config import Limits
from molecule.definition.analysis import step_roles
from molecule.definition.imported import packaging
from molecule.definition.imported.importing import Selection
from molecule.definition.package import contents
from molecule.model.effect import Effect
from molecule.model.errors import StepError
from molecule.rehearsal import mock_targets, suite
from molecule.sdk.testing.builders import installed_components, make_context, make_document
from tests.connectors.openapi import shop


def request(step, value=None, file=None):
    component = shop.make_step(step, file).component
    return component.prepare(make_document(value or {}), make_context()).body


def test_parameters_are_written_in_their_declared_styles():
    sent = request(
        "type: shop.listOrders, status: [open, paid], ids: '${ids}', filter: {a: '${text}'}, "
        "limit: '${limit}', X-Shop: north, extra_query: {debug: 1}",
        {"ids": [1, 2], "text": "x&y=é", "limit": None},
    )
    query = "status=open&status=paid&ids=1,2&filter%5Ba%5D=x%26y%3D%C3%A9&debug=1"
    assert sent["path"] == f"/orders?{query}"
    assert sent["headers"] == {"Accept": "application/json", "X-Shop": "north"}


def test_a_path_value_stays_in_its_segment():
    step = "type: shop.delete_orders_id, path_id: '${id}'"
    assert request(step, {"id": "a/b?c"})["path"] == "/orders/a%2Fb%3Fc"
    for value in ("", "..", None):
        with pytest.raises(StepError):
            request(step, {"id": value})


def test_the_document_is_sent_only_if_the_operation_has_a_body():
    assert request("type: shop.createOrder", {"sku": "A"})["content"] == b'{"sku":"A"}'
    assert request("type: shop.refund, body: {cents: 5}")["content"] == b"cents=5"
    assert request("type: shop.cancelOrder, path_id: a", {"sku": "A"})["content"] is None


def test_effects_follow_the_method_the_key_header_and_overrides():
    cancel = "type: shop.cancelOrder, path_id: a"
    assert shop.make_step("type: shop.listOrders").effect is Effect.PURE
    assert shop.make_step("type: shop.createOrder").effect is Effect.IDEMPOTENT
    assert shop.make_step(cancel).effect is Effect.ONCE
    file = replace(shop.imported().file, overrides={"cancelOrder": {"effect": "idempotent"}})
    assert shop.make_step(cancel, file).effect is Effect.IDEMPOTENT
    assert shop.make_step(f"{cancel}, effect: once", file).effect is Effect.ONCE


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ("type: shop.getOrders", "did you mean shop.getOrder?"),
        ("type: shop.getOrder", "path_id is missing"),
        ("type: shop.listOrders, limt: 1", "did you mean limit?"),
        ("type: shop.listOrders, limit: many", "must be an integer, got a string"),
        ("type: shop.listOrders, status: [opne]", "did you mean open?"),
        ("type: shop.createOrder, body: {note: null}", "sku is missing"),
        ("type: shop.createOrder, body: {sku: a, parent: {sku: 1}}", "body.parent.sku"),
        ("type: shop.createOrder, body: {sku: a, ntoe: b}", "did you mean note?"),
        ("type: shop.listOrders, paginate_next: more", "applies only with `paginate`"),
    ],
)
def test_lint_reports(step, message):
    built = shop.build(step)
    (finding,) = (*built.findings, *built.warnings)
    assert message in str(finding)


def test_a_version_depends_only_on_the_operations_that_it_uses():
    def version(file):
        return shop.build("type: shop.refund", file).versions[0].version

    changed = shop.imported(shop.SHOP.replace("sku", "article")).file
    alone = shop.imported(selection=Selection(["refund"])).file
    assert version(None) == version(changed) == version(alone)
    assert version(None) != version(shop.imported(shop.SHOP.replace("cents", "pence")).file)


def test_the_files_of_versions_merge_unless_they_disagree():
    def copy(step, file=None):
        files = contents(shop.build(step, file).versions[0].package)["files"]
        return files["connectors/shop.yaml"].encode()

    changed = shop.imported(shop.SHOP.replace("sku", "article")).file
    first = copy("type: shop.listOrders")
    assert packaging.merge([first, copy("type: shop.createOrder")])[1]
    assert not packaging.merge([first, copy("type: shop.createOrder", changed)])[1]


async def test_a_test_case_mocks_the_pages_of_an_operation():
    files = shop.repository("type: shop.listOrders, paginate: page")
    pages = [{"status": 200, "body": body} for body in ([{"sku": "A"}], [{"sku": "B"}], [])]
    case = {"name": "pages", "input": [{}], "answers": {"it": pages}}
    case["expect"] = {"documents": [{"sku": "A"}, {"sku": "B"}]}
    files["tests/p.yaml"] = json.dumps({"process": "p", "cases": [case]}).encode()

    report = await suite.run(files, installed_components(), Limits())

    assert not report.findings
    assert [result.problems for result in report.results] == [()]


def test_an_operation_with_a_cursor_saves_progress():
    step = shop.make_step("type: shop.listOrders, paginate: page, paginate_cursor: number")
    assert step.component.cursor.column == "number"
    assert step_roles.saves_progress(step)


def test_the_suggested_stub_has_the_fields_of_the_result():
    stub = mock_targets.example_answers(shop.make_step("type: shop.getOrder, path_id: a"))
    assert stub.startswith("[{status: 200, body: {number: 1, sku: sku")
