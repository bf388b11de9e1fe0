"""The component catalog, lint, expression evaluation and file previews."""

import base64
import bz2
import gzip
from types import SimpleNamespace

from molecule.api.design.editing_models import Evaluations, FilePreview, LintResult
from molecule.definition.process.common_step_fields import COMMON_FIELDS
from molecule.design import file_preview
from molecule.expression.engine import STANDARD_FUNCTIONS
from molecule.expression.names import BOUND
from molecule.model.schemas.design.component_models import ComponentCatalog
from tests.adapters.node.access.callers import user
from tests.adapters.node.deployment_site import DEV, FILES, GREET, ORDERS, REGISTRY

PRICES = """\
molecule: 2
process: prices
steps:
  - {id: find, type: lookup, table: prices, by: sku, set: {net: net}}
  - {id: tax, type: map, to: {gross: $gross(net)}}
"""
SHARED = FILES | {
    "processes/prices.yaml": PRICES,
    "tables/prices.csv": "sku,net\nA,10\n",
    "functions/gross.jsonata": "function($net) { $mul($net, 2) }",
    "environments/dev.yaml": DEV + "values: {region: north}\n",
}


async def test_the_catalog_describes_every_component_and_expression_name(api):
    catalog = await api("GET components", actor=user("viewer"), model=ComponentCatalog)

    assert len(catalog["items"]) == len(list(REGISTRY.components()))
    items = {(item["kind"], item["type"]): item for item in catalog["items"]}
    request = items["operation", "http.request"]
    assert request["fields"]["properties"]["connection"]["x-connector"] == "http"
    assert request["fields"]["properties"]["path"]["x-kind"] == "template"
    assert "verify" in request["common_fields"]
    assert "verify" not in items["step", "map"]["common_fields"]
    assert items["step", "map"]["installed"]
    assert items["step", "foreach"]["fields"]["properties"]["steps"]["x-kind"] == "steps"
    assert set(catalog["common"]["properties"]) == COMMON_FIELDS - {"type"}
    added = {name for name in REGISTRY.expressions.functions if name[0] != "_"}
    assert {each["name"] for each in catalog["functions"]} >= {*STANDARD_FUNCTIONS, *added}
    assert {each["name"] for each in catalog["variables"]} == set(BOUND)


async def test_lint_resolves_names_in_the_environment_that_the_caller_may_read(api):
    await api.site.apply_files(SHARED)
    files = {
        "processes/a.yaml": PRICES.replace("process: prices", "process: a"),
        "processes/b.yaml": ORDERS.replace("process: orders", "process: b"),
    }

    async def errors(actor, environment=None):
        body = {"files": files, "environment": environment}
        result = await api("POST lint", body, actor=actor, model=LintResult)
        return [(f["file"], f["line"]) for f in result["findings"] if f["severity"] == "error"]

    unresolved = [("processes/a.yaml", 4), ("processes/a.yaml", 5), ("processes/b.yaml", 5)]
    assert await errors(user("designer", "dev"), "dev") == []
    assert await errors(user("designer", "dev")) == unresolved
    assert await errors(user("designer", "dev", "a"), "dev") == unresolved
    body = {"files": files, "environment": "dev"}
    await api("POST lint", body, actor=user("designer", "other"), status=403)


async def test_lint_checks_test_cases_and_suggests_a_fix(api):
    tests = "process: greet\ncases:\n  - {name: a, expect: {effects: [gret]}}\n"
    files = {"processes/greet.yaml": GREET, "tests/greet.yaml": tests}

    warning, finding = (await api("POST lint", {"files": files, "environment": "new"}))["findings"]

    assert (warning["severity"], warning["fix"]) == ("warning", "add `owner: NAME`")

    assert (finding["file"], finding["line"], finding["column"]) == ("tests/greet.yaml", 3, 34)
    assert "greet" in finding["fix"]


async def test_lint_refuses_more_than_it_can_check_quickly(api):
    large = {"processes/a.yaml": "#" * (api.node.limits.yaml_bytes_max + 1)}
    many = {f"environments/e{number}.yaml": "" for number in range(11)}

    assert (await api("POST lint", {"files": large}, status=413))["limit"] == "yaml_bytes_max"
    assert "at most 10" in (await api("POST lint", {"files": many}, status=400))["detail"]


async def test_each_expression_gets_its_own_result(api):
    await api.site.apply_files(SHARED)
    body = {
        "environment": "dev",
        "document": {"id": 7615900000000000123, "net": "1.5"},
        "variables": {"properties": {"file": "a.csv"}},
        "expressions": [
            {"source": "[id, $gross(net)]"},
            {"source": "${$environment.values.region}/${$properties.file}", "kind": "template"},
            {"source": "absent"},
            {"source": "net & $uppercas(net)"},
            {"source": "net", "kind": "condition"},
            {"source": "($f := function() { $f() + 1 }; $f())"},
        ],
        "map": {"to": {"order": {"ids[]": "id"}}, "merge": True},
    }

    response = await api("POST expressions/evaluate", body, model=Evaluations)

    values, template, absent, unknown, condition, endless = response["results"]
    assert values["value"] == [7615900000000000123, "3.0"]
    assert (template["value"], absent["outcome"]) == ("north/a.csv", "nothing")
    assert (unknown["error"]["position"], unknown["error"]["fix"]) == (
        6,
        "did you mean $uppercase?",
    )
    assert condition["error"]["message"].startswith("net must return true or false")
    assert endless["outcome"] == "error"
    assert response["map"]["value"] == {**body["document"], "order": {"ids": [values["value"][0]]}}


async def test_an_error_in_a_map_names_its_field(api):
    for source in ("1 +", "$number(name)"):
        body = {"document": {"name": "x"}, "map": {"to": {"a": "1", "b": {"c": source}}}}
        response = await api("POST expressions/evaluate", body, model=Evaluations)
        assert response["map"]["error"]["field"] == "to.b.c"


def upload(name, content, **settings):
    return {"name": name, "base64": base64.b64encode(content).decode(), **settings}


async def test_a_preview_detects_settings_and_reads_a_bounded_part(api):
    content = gzip.compress(b"sku;qty\nA;1\nB;2;3\n" + b"C;3\n" * 6_000)

    result = await api(
        "POST files/preview", upload("a.csv.gz", content, limit=2), model=FilePreview
    )

    assert result["records"] == [{"sku": "A", "qty": "1"}, {"sku": "C", "qty": "3"}]
    assert (result["count"], result["complete"]) == (5_000, False)
    assert [record["line"] for record in result["rejected"]] == [3]
    assert (result["compression"], result["layout"]["delimiter"]) == ("gzip", ";")


async def test_a_preview_of_another_charset_needs_the_setting(api):
    content = "id;name\n2;Müller €\n".encode("cp1252")
    body = upload("a.csv", content, charset="windows-1252")

    refused = await api("POST files/preview", upload("a.csv", content), status=400)
    result = await api("POST files/preview", body, model=FilePreview)

    assert "invalid utf-8 at byte 11; set `charset`" in str(refused)
    assert result["records"] == [{"id": "2", "name": "Müller €"}]


async def test_a_preview_applies_a_schema(api):
    files = {"schemas/s.yaml": "fields: {sku: text, qty: integer}"}
    body = upload("a.csv", b"sku,qty\n007,1\nB,x\n", schema_name="s", files=files)

    result = await api("POST files/preview", body, model=FilePreview)

    assert result["records"] == [{"sku": "007", "qty": 1}]
    assert [record["line"] for record in result["rejected"]] == [3]


async def test_an_unreadable_file_is_refused_with_the_cause(api):
    for body, cause in (
        (upload("a.json", b'{"a": 1,}'), "cannot read a.json: line 1"),
        (upload("a.csv", b"a\n1", layout={"delimeter": ";"}), "delimeter"),
        (upload("a.csv", b"a\n1", format="pdf"), "must be one of"),
        ({"name": "a.csv", "base64": "a,b"}, "Base64"),
    ):
        assert cause in (await api("POST files/preview", body, status=400))["detail"]


async def test_a_preview_stops_in_time_within_a_highly_compressed_file(api, monkeypatch):
    seconds = iter(range(10_000))
    monkeypatch.setattr(file_preview, "time", SimpleNamespace(monotonic=lambda: next(seconds)))
    one_endless_line = bz2.compress(b"x" * 250_000) * 100
    body = upload("a.jsonl.bz2", one_endless_line, format="json_lines")

    assert "took over" in (await api("POST files/preview", body, status=400))["detail"]


async def test_expressions_read_the_lookup_tables_of_the_request(api):
    body = {
        "files": {"tables/countries.csv": "code,name\nDE,Germany\n"},
        "document": {"country": "DE"},
        "expressions": [{"source": '$table("countries", "FR", "name")'}],
        "map": {"to": {"country": '$table("countries", country, "name")'}},
    }

    response = await api("POST expressions/evaluate", body, model=Evaluations)

    assert response["map"]["value"] == {"country": "Germany"}
    assert "'FR' is not in table countries" in response["results"][0]["error"]["message"]


async def test_a_preview_returns_the_header_and_as_many_records_as_a_table_needs(api):
    async def preview(text):
        body = {"name": "t.csv", "base64": base64.b64encode(text.encode()).decode(), "limit": 9_000}
        return await api("POST files/preview", body, model=FilePreview)

    assert (await preview("name;2026\n"))["columns"] == ["name", "2026"]
    table = await preview("key,value\n" + "".join(f"k{n},v\n" for n in range(6_000)))
    assert (len(table["records"]), table["complete"]) == (6_000, True)


async def test_a_result_that_is_nested_too_deeply_is_an_error_of_its_expression(api):
    body = {"expressions": [{"source": '$reduce([1..300], function($a, $b) { {"a": $a} })'}]}

    (result,) = (await api("POST expressions/evaluate", body, model=Evaluations))["results"]

    assert "expression_depth_max" in result["error"]["message"]
