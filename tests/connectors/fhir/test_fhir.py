"""The `fhir` connector, against Medplum's FHIR router."""

from urllib.parse import unquote

import pytest

from molecule.connectors.fhir import search_parameters
from molecule.connectors.fhir.connector import Response
from molecule.model.codec import lossless_json
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.sdk import testing
from tests.connectors import medplum_server

WHERE = "where: {identifier: {system: 'urn:mrn', value: '${identifier[0].value}'}}"


def patient(number, **fields):
    identifier = [{"system": "urn:mrn", "value": number}]
    return {"resourceType": "Patient", "identifier": identifier, **fields}


def step(type_, fields=""):
    return f"{{type: fhir.{type_}, connection: ehr, {fields}}}"


def prepared(config, value):
    operation = testing.make_step(config).component
    return operation.prepare(testing.make_document(value), testing.make_context())


def test_search_values_are_escaped():
    query = search_parameters.encode(
        {
            "name": "a,b|c$d\\&_id=1",
            "code": {"any": [{"system": "urn:s", "value": "x|y"}, "z"]},
            "date": ["ge2026", "lt2027"],
            "_sort": "date,-name",
        },
        "where",
    )
    assert [unquote(part) for part in query.split("&")] == [
        r"name=a\,b\|c\$d\\&_id=1",
        r"code=urn:s|x\|y,z",
        "date=ge2026",
        "date=lt2027",
        "_sort=date,-name",
    ]


@pytest.mark.parametrize(
    "where",
    [{}, {"a": ""}, {"a": None}, {"a": []}, {"a&b": 1}, {"a": "s|v"}, {"a": {"any": []}}],
)
def test_a_condition_that_could_select_the_wrong_resource_is_refused(where):
    with pytest.raises(StepError, match="where"):
        prepared(step("update", "where: '${where}'"), patient("1", where=where))


@pytest.mark.parametrize("id_", ["..", "1/_history", "1?a=b", ""])
def test_an_id_cannot_change_the_path(id_):
    with pytest.raises(StepError, match="id: must be"):
        prepared(step("update"), patient("1", id=id_))


@pytest.mark.parametrize(
    ("config", "effect"),
    [
        (step("create"), Effect.ONCE),
        (step("create", WHERE), Effect.IDEMPOTENT),
        (step("update"), Effect.IDEMPOTENT),
        (step("update", "version: 3"), Effect.ONCE),
        (step("transaction"), Effect.ONCE),
        (step("batch", "repeatable: true"), Effect.IDEMPOTENT),
    ],
)
def test_effects(config, effect):
    assert testing.make_step(config).effect is effect


def test_a_repeatable_transaction_refuses_a_plain_create():
    entries = [{"action": "create", "resource": patient("1")}]
    with pytest.raises(StepError, match=r"entries\[0\]: the entry is unsafe to repeat"):
        prepared(step("transaction", "repeatable: true"), entries)


class Canned:
    """A client that returns the given resources in turn."""

    base_url = "http://127.0.0.1/fhir"

    def __init__(self, *resources):
        self._resources = iter(resources)

    async def request(self, _request, _call):
        return Response(200, {"location": "Patient/7"}, next(self._resources), 1)


def outcome(code, severity="warning"):
    issue = {"severity": severity, "code": code, "details": {"coding": [{"display": "See log"}]}}
    return {"resourceType": "OperationOutcome", "issue": [issue]}


def page(*resources, has_next=False):
    links = [{"relation": "next", "url": f"{Canned.base_url}/Patient?page=2"}] * has_next
    entries = [{"resource": resource} for resource in resources]
    return {"resourceType": "Bundle", "type": "searchset", "entry": entries, "link": links}


async def search(*pages, fields=""):
    return await testing.run_operation(
        Canned(*pages), step("search", f"resource_type: Patient, {fields}"), {}
    )


@pytest.mark.parametrize(
    "problem", [outcome("incomplete"), outcome("not-supported"), outcome("processing", "error")]
)
async def test_an_incomplete_search_fails_on_any_page(problem):
    with pytest.raises(StepError, match="incomplete result: See log") as raised:
        await search(page(patient("1"), has_next=True), page(patient("2"), problem))
    assert raised.value.error_code == "incomplete_result"
    assert raised.value.facts["response"]["issues"][0]["code"] == problem["issue"][0]["code"]


@pytest.mark.parametrize(
    ("code", "fields", "count"),
    [
        ("processing", "", 1),
        ("incomplete", "outcomes: report", 1),
        ("incomplete", "outcomes: output", 2),
    ],
)
async def test_an_accepted_outcome_of_an_earlier_page_is_reported(code, fields, count):
    reply = await search(page(outcome(code), has_next=True), page(patient("1")), fields=fields)
    assert len(reply.values) == count
    assert reply.detail.endswith("the server reports: See log")


async def test_a_stored_outcome_is_a_match_and_an_entry_without_a_resource_is_an_error():
    stored = {"resource": outcome("incomplete"), "search": {"mode": "match"}}
    assert (await search(page() | {"entry": [stored]})).values == (stored["resource"],)
    with pytest.raises(StepError, match="entry without a resource"):
        await search(page() | {"entry": [{"fullUrl": "Patient/7"}]})


@pytest.mark.parametrize("type_", ["batch", "transaction"])
async def test_a_bundle_reports_the_issues_and_further_pages_of_its_searches(type_):
    entry = {"response": {"status": "200"}, "resource": page(outcome("too-costly"), has_next=True)}
    request = [{"request": {"method": "GET", "url": "Patient?name=a"}}]
    reply = await testing.run_operation(Canned({"entry": [entry]}), step(type_), request)
    assert [issue["code"] for issue in reply.values[0][0]["issues"]] == ["too-costly", "incomplete"]
    assert "See log; a search in the bundle has more pages" in reply.detail


async def test_an_outcome_instead_of_a_resource_is_reported():
    reply = await testing.run_operation(Canned(outcome("value")), step("create"), patient("1"))
    assert reply.detail.endswith("the server warns: See log")
    read = step("read", "resource_type: Patient, resource_id: a")
    with pytest.raises(StepError, match="sent no resource: See log"):
        await testing.run_operation(Canned(outcome("suppressed")), read, {})


@pytest.mark.server
async def test_medplum():
    """One test, because the server takes seconds to index its definitions."""
    async with medplum_server.running("fhir") as server:
        client = testing.make_client("fhir", f"{{base_url: 'http://127.0.0.1:{server.port}/fhir'}}")
        await client.open()

        async def run(type_, fields, value):
            return await testing.run_operation(client, step(type_, fields), value)

        try:
            await check_conditional_writes(run)
            await check_search(run)
            await check_bundles(run)
        finally:
            await client.close()


async def check_conditional_writes(run):
    (created,) = (await run("create", WHERE, patient("1"))).values
    assert (await run("create", WHERE, patient("1"))).values == (created,)
    await run("update", WHERE, patient("1", gender="other"))
    (stored,) = (await run("read", "resource_type: Patient, resource_id: '${id}'", created)).values
    assert stored["gender"] == "other"
    with pytest.raises(StepError, match="out of date") as raised:
        await run("update", "version: '${meta.versionId}'", created)
    assert raised.value.error_code == "http_412"
    with pytest.raises(StepError) as raised:
        await run("read", "resource_type: Patient, resource_id: nobody", {})
    assert raised.value.error_class is ErrorClass.PERMANENT
    assert raised.value.facts["response"]["issues"][0]["code"] == "not-found"


async def check_search(run):
    for number in ("2", "1,2", "a&b é"):
        await run("create", WHERE, patient(number))
        found = await run("search", f"resource_type: Patient, {WHERE}", patient(number))
        assert [each["identifier"][0]["value"] for each in found.values] == [number]
    paged = "resource_type: Patient, where: {_count: 3}"
    assert len({each["id"] for each in (await run("search", paged, {})).values}) == 4
    with pytest.raises(StepError, match="pages_max"):
        await run("search", f"{paged}, pages_max: 1", {})


async def check_bundles(run):
    urn = "urn:uuid:7f1b3c52-0d0e-4c55-9a51-3f6a1f0c2b11"
    visit = patient("v", resourceType="Encounter", subject={"reference": urn})
    entries = [
        {"action": "update", "resource": patient("5"), "full_url": urn, "where": {"identifier": 5}},
        {"action": "create", "resource": visit, "where": {"identifier": "v"}},
    ]
    (first,) = (await run("transaction", "repeatable: true", entries)).values
    (again,) = (await run("transaction", "repeatable: true", entries)).values
    assert [each["status"] for each in first + again] == [201, 201, 200, 200]
    assert first[1]["resource"]["subject"] == {"reference": f"Patient/{first[0]['resource']['id']}"}

    missing = {"action": "read", "resource_type": "Patient", "id": "nobody"}
    with pytest.raises(StepError, match="404"):
        await run("transaction", "", [missing])
    reply = await run("batch", "", [{"action": "fly"}, missing, entries[0]])
    assert [each["status"] for each in reply.values[0]] == [0, 404, 200]
    failed = [(each.position, each.code) for each in reply.failed_records]
    assert failed == [(0, "data"), (1, "http_404")]
    assert (await run("batch", "", reply.failed_records[1].value)).values[0][0]["status"] == 404


def test_a_resource_is_sent_with_its_own_order_and_digits():
    text = b'{"resourceType":"Observation","id":"a","valueQuantity":{"value":0.700,"unit":"g"}}'
    assert prepared(step("update"), lossless_json.loads(text)).body["content"] == text
