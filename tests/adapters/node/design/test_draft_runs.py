"""Running undeployed text, and turning an execution into a test case."""

from molecule.api.design.run_models import DraftRun, DraftTests
from molecule.design import draft_runs, simulation
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.schemas.design.run_models import ExecutionTestCase
from molecule.steps.transform import sql_subprocess
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.deployment_site import DEV, FILES

ORDERS = """\
molecule: 2
process: orders
steps:
  - {id: rate, type: http.request, connection: desk, method: GET, path: /rate, output: {into: rate}}
  - {id: lines, type: split, path: lines}
  - id: each
    type: foreach
    steps:
      - {id: label, type: map, to: {line: $, region: $environment.values.region}}
  - {id: send, type: http.request, connection: desk, method: POST, path: /lines, body: "${$}"}
"""
DRAFT = {"processes/orders.yaml": ORDERS}
DEPLOYED = FILES | DRAFT | {"environments/dev.yaml": DEV + "values: {region: north, other: 1}\n"}
RUN = {"environment": "dev", "files": DRAFT, "documents": [{"lines": list(range(12))}]}
ANSWERS = {"rate": {"status": 200, "body": {"eur": 2}}, "send": {"status": 201}}


async def run(api, **fields):
    return await api("POST draft-runs", RUN | fields, model=DraftRun)


async def test_a_run_lists_effects_and_samples_each_step(api):
    await api.site.apply_files(DEPLOYED)
    index = api.node.state.index

    result = await run(api, answers=ANSWERS)

    assert (result["state"], api.node.state.index) == ("COMPLETED", index)
    assert list(result["steps"]) == ["rate", "lines", "each", "each/label", "send"]
    output = result["steps"]["each/label"]["output"]
    assert (len(output["documents"]), output["total"]) == (10, 12)
    assert output["documents"][0]["value"] == {"line": 0, "region": "north"}
    assert [effect["sent"]["line"] for effect in result["effects"]] == list(range(12))


async def test_a_run_names_a_misspelt_field(api):
    await api.site.apply_files(DEPLOYED)
    misspelt = {"processes/orders.yaml": ORDERS.replace("path: lines}", "path: liens}")}

    assert (await run(api, answers=ANSWERS))["warnings"] == []
    assert (await run(api, answers=ANSWERS, files=misspelt))["warnings"] == [
        "step lines: no input document has the field `liens`; did you mean `lines`?"
    ]


TRANSACTION = """\
molecule: 2
process: a
steps:
  - id: all
    type: transaction
    connection: shop
    steps:
      - {id: each, type: split, path: lines}
      - {id: row, type: map, to: {qty: qty * 2}, when: qty > 1}
      - {id: save, type: sql.insert, connection: shop, table: lines}
"""


async def test_a_run_samples_the_steps_of_a_transaction(api):
    shop = "connection: shop\nconnector: sql\n"
    files = {"processes/a.yaml": TRANSACTION, "connections/shop.yaml": shop}
    files["environments/dev.yaml"] = "environment: dev\nconnections: {shop: {url: 'sqlite:///a'}}\n"
    orders = [{"lines": [{"qty": 1}, {"qty": 2}]}, {"lines": [{"qty": 3}]}]

    result = await run(api, files=files, documents=orders)
    stopped = await run(api, files=files, documents=orders, until="all/each")

    def quantities(path, side):
        return [each["value"]["qty"] for each in result["steps"][path][side]["documents"]]

    assert (result["findings"], result["state"]) == ([], "COMPLETED")
    assert list(result["steps"]) == ["all", "all/each", "all/row", "all/save"]
    assert (quantities("all/row", "input"), quantities("all/save", "input")) == (
        [1, 2, 3],
        [1, 4, 6],
    )
    assert (stopped["state"], list(stopped["steps"])) == ("STOPPED", ["all", "all/each"])


async def test_a_run_lists_the_errors_that_a_try_catches(api):
    async def caught(each):
        body = "[{id: convert, type: map, to: {n: $number(n)}}]"
        block = f"id: rows, type: try, each: {each}, body: {body}"
        step = f"{{{block}, catch: [{{steps: [{{id: skip, type: stop}}]}}]}}"
        files = {"processes/a.yaml": f"molecule: 2\nprocess: a\nsteps: [{step}]\n"}
        result = await run(api, files=files, documents=[{"n": "1"}, {"n": ""}, {"n": "3"}])
        assert result["state"] == "COMPLETED"
        assert "is not a number" in result["caught"][0]["message"]
        return [(error["step"], error["document"]) for error in result["caught"]]

    assert await caught("true") == [("rows/convert", {"n": ""})]
    assert await caught("false") == [("rows/convert", None)]


async def test_a_run_stops_at_a_missing_response_or_at_the_chosen_step(api):
    await api.site.apply_files(DEPLOYED)

    missing = await run(api)
    example = missing["missing_response"]["example"]
    stopped = await run(api, answers={"rate": example}, until="lines")

    assert (missing["state"], missing["missing_response"]["step"]) == ("NEEDS_RESPONSE", "rate")
    assert missing["steps"]["rate"]["input"]["total"] == 1
    assert (stopped["state"], list(stopped["steps"])) == ("STOPPED", ["rate", "lines"])
    assert stopped["effects"] == []


async def test_a_run_reports_failures_invalid_input_and_its_time_limit(api, monkeypatch):
    await api.site.apply_files(DEPLOYED)

    failed = await run(api, answers={"rate": {"status": 404}})
    misnamed = await run(api, answers={"rat": {}})
    unresolved = await run(api, environment=None)
    monkeypatch.setattr(draft_runs, "TIME_S_MAX", 0)
    late = await run(api, answers=ANSWERS)

    assert (failed["state"], failed["error"]["step"]) == ("FAILED", "rate")
    assert (misnamed["state"], misnamed["findings"][0]["path"]) == ("INVALID", "answers.rat")
    assert (unresolved["state"], unresolved["findings"][0]["line"]) == ("INVALID", 4)
    assert late["error"]["code"] == "timeout"


async def test_a_statement_gets_no_more_time_than_its_run(api, monkeypatch):
    limits_ms = []
    monkeypatch.setattr(
        sql_subprocess, "stream", lambda *_, time_ms, **__: limits_ms.append(time_ms) or []
    )
    step = "{id: sum, type: sql.transform, statement: SELECT 1, time_max: 10m}"
    files = {"processes/a.yaml": f"molecule: 2\nprocess: a\nsteps:\n  - {step}\n"}

    await run(api, files=files)

    (limit_ms,) = limits_ms
    assert limit_ms <= simulation.TIME_S_MAX * 1_000


async def test_a_step_stops_between_documents_when_the_time_is_up(api, monkeypatch):
    monkeypatch.setattr(simulation, "TIME_S_MAX", 0)
    files = {"processes/a.yaml": "molecule: 2\nprocess: a\nsteps: [{id: a, type: map, to: $}]\n"}

    result = await run(api, files=files, documents=[1, 2])

    assert (result["error"]["code"], result["steps"]["a"]["completed"]) == ("timeout", False)


async def test_a_failed_execution_becomes_a_test_case_that_passes(api):
    await api.site.apply_files(DEPLOYED)
    order = {"lines": [1], "id": "007", "note": "a: b\n# c", "on": "no"}
    content = c.Payload(inline=payload.encode_documents([Document("0", order)]))
    token = await api.node.start("e1", environment="dev", input=content)
    await api("GET executions/e1/test-case", status=409)
    end = c.EndAttempt(
        execution="e1", token=token, state="FAILED", step="send", error_code="http_422"
    )
    await api.node.commit_command(end_attempt=end)

    built = await api("GET executions/e1/test-case", model=ExecutionTestCase)

    case = built["case"]
    assert (case["input"], case["values"]) == ([order], {"region": "north"})
    assert case["answers"]["send"] == {"status": 422}
    assert (built["assumed"], built["reproduces"]) == (["rate"], True)
    fixed = built["text"].replace("status: 422", "status: 201")
    files = DRAFT | {built["file"]: built["text"], "tests/other.yaml": fixed}
    body = {"environment": "dev", "files": files}
    results = (await api("POST draft-runs/tests", body, model=DraftTests))["cases"]
    assert [result["passed"] for result in results] == [True, False]
    assert "expected FAILED" in results[1]["problems"][0]


async def test_a_sample_has_the_types_that_make_a_preview_exact(api):
    await api.site.apply_files(DEPLOYED)
    process = """molecule: 2
process: orders
variables: {fee: {initial: 0}}
steps:
  - {id: price, type: map, to: {net: "'0.10'"}, types: {net: decimal}}
  - {id: keep, type: set, set: {net: net}}
  - {id: fee, type: variable.set, set: {fee: net}}
"""
    result = await run(api, files={"processes/orders.yaml": process})
    (sample,) = result["steps"]["fee"]["output"]["documents"]
    body = {
        "document": sample["value"],
        "types": sample["types"],
        "variables": {name: sample[name] for name in ("properties", "variables")},
        "expressions": [{"source": "[net * 3, $properties.net * 3, $variables.fee * 3]"}],
    }
    assert (await api("POST expressions/evaluate", body))["results"][0]["value"] == [0.3] * 3


async def test_a_sample_has_the_variables_that_a_preview_needs(api):
    await api.site.apply_files(DEPLOYED)
    process = """molecule: 2
process: orders
variables: {n: {initial: 1, persist: true}}
steps: [{id: count, type: variable.set, set: {n: $variables.n + 1}}]
"""
    result = await run(api, files={"processes/orders.yaml": process})
    (sample,) = result["steps"]["count"]["output"]["documents"]
    body = {
        "document": {},
        "variables": {"variables": sample["variables"]},
        "expressions": [{"source": "$variables.n"}],
    }
    assert (await api("POST expressions/evaluate", body))["results"][0]["value"] == 2


async def test_split_numbers_the_items_of_each_document(api):
    steps = "[{id: a, type: split, path: lines, item_number: n}, {id: b, type: map, to: {n: n}}]"
    files = {"processes/p.yaml": f"molecule: 2\nprocess: p\nsteps: {steps}\n"}
    orders = [{"lines": [{"sku": "A"}, {"sku": "B"}]}, {"lines": [{"sku": "C"}]}]

    outcome = await api("POST draft-runs", {"files": files, "documents": orders})

    assert outcome["result"] == [{"n": 1}, {"n": 2}, {"n": 1}]
