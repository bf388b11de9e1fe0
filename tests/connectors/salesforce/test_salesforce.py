"""Sign-in, API limits, queries and record writes against the fake Salesforce."""

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from molecule.connectors.salesforce import soql
from molecule.connectors.salesforce.api_usage import RECHECK_S, ApiUsage
from molecule.connectors.salesforce.query import plain_record
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StaleToken, StepError
from molecule.sdk import testing
from tests.fakes.salesforce import CLIENT_ID, USERNAME

UPSERT = "{type: salesforce.upsert, connection: c, object: Account, external_id: No__c}"
ACME = {"No__c": "a/1", "Name": "Acme"}


def query(text, more=""):
    return f'{{type: salesforce.query, connection: c, query: "{text}", {more}}}'


def write(action):
    return f"{{type: salesforce.{action}, connection: c, object: Account}}"


async def failure(client, config, value):
    with pytest.raises(StepError) as raised:
        await testing.run_operation(client, config, value)
    return raised.value


async def test_jwt_bearer_sign_in(crm, connect):
    key = rsa.generate_private_key(65537, 2048)
    crm.public_key = key.public_key()
    pem = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    auth = f"{{type: oauth2.jwt_bearer, client: {CLIENT_ID}, claims: {{sub: '{USERNAME}'}}}}"
    settings = f"{{base_url: '{crm.url}', credential: 'env:SECRET', auth: {auth}}}"
    client = await connect("salesforce", settings, pem.decode())
    assert "used 1 of 1000000 daily API requests" in await client.test()


async def test_wrong_secret(crm, connect):
    error = await failure(await connect("salesforce", crm.settings, "wrong"), UPSERT, ACME)
    assert (error.error_class, error.error_code) == (ErrorClass.PERMANENT, "credential")
    assert "invalid_client" in error.message


async def test_expired_session_is_renewed_without_a_second_write(crm):
    await crm.client.test()
    crm.sessions.clear()
    await testing.run_operation(crm.client, UPSERT, ACME)
    assert crm.org.writes_by("Account", "No__c") == {"a/1": 1}


async def test_exceeded_limit_is_retried_later(crm):
    crm.api_allowed = 0
    error = await failure(crm.client, write("create"), ACME)
    assert error.error_class is ErrorClass.TRANSIENT_DEFINITE
    assert (error.error_code, error.facts["retry_after_ms"]) == ("REQUEST_LIMIT_EXCEEDED", 60_000)


async def test_reserve_stops_requests(crm):
    crm.api_used, crm.api_allowed = 89, 100
    await testing.run_operation(crm.client, UPSERT, ACME)
    assert (await failure(crm.client, UPSERT, ACME)).error_code == "api_reserve"
    assert crm.api_used == 90


def test_reserve_lets_one_request_recheck_the_usage():
    usage = ApiUsage(10)
    usage.record("per-app-api-usage=1/250(appName=a), api-usage=95/100", 0)
    usage.admit(RECHECK_S)
    with pytest.raises(StepError, match="95 of 100"):
        usage.admit(RECHECK_S + 1)


async def test_query_follows_pages(crm):
    crm.page_size = 2
    for number in range(5):
        crm.org.put("Account", {"Name": f"n{number}"})
    names = "SELECT Name FROM Account"
    reply = await testing.run_operation(crm.client, query(names), {})
    assert reply.values == tuple({"Name": f"n{number}"} for number in range(5))
    count = await testing.run_operation(crm.client, query("SELECT COUNT() FROM Account"), {})
    assert count.values == ({"count": 5},)
    error = await failure(crm.client, query(names, "records_max: 4"), {})
    assert error.error_class is ErrorClass.LIMIT


@pytest.mark.parametrize("name", ["x' OR Name != '", "a\\", "1\n2 & 5% :name", "Zoë"])
async def test_parameter_stays_text(crm, name):
    for each in (name, "other"):
        crm.org.put("Account", {"Name": each})
    for condition in ("= :name", "LIKE :name::prefix"):
        config = query(f"SELECT Name FROM Account WHERE Name {condition}", "parameters: {name: n}")
        reply = await testing.run_operation(crm.client, config, {"n": name})
        assert reply.values == ({"Name": name},)


def test_literals():
    values = {"a": [1, 1e-7, None, True], "b": "2026-01-31T10:00:00+01:00", "c": "5%_"}
    assert soql.bind(":a :b::datetime :c::contains ':a' LAST_N_DAYS:3", values) == (
        r"(1, 0.0000001, null, true) 2026-01-31T09:00:00Z '%5\%\_%' ':a' LAST_N_DAYS:3"
    )


@pytest.mark.parametrize(
    ("text", "value"), [(":a", []), (":a", {}), (":a::date", "1 OR"), (":a::datetime", "now")]
)
def test_invalid_parameter(text, value):
    with pytest.raises(StepError, match=r"parameters\.a: "):
        soql.bind(text, {"a": value})


def test_relations_lose_their_attributes():
    contacts = {"done": True, "records": [{"attributes": {}, "Id": "1"}]}
    record = {"attributes": {}, "Owner": {"attributes": {}, "Name": "n"}, "Contacts": contacts}
    assert plain_record(record) == {"Owner": {"Name": "n"}, "Contacts": [{"Id": "1"}]}


async def test_subqueries_are_read_to_their_end(crm):
    def children(cursor, records):
        crm.cursors[cursor] = records
        link = f"{crm.client.root}/query/{cursor}-1"
        return {"done": False, "nextRecordsUrl": link, "records": records[:1]}

    cases = children("cases", [{"No": 1}, {"No": 2}])
    contacts = children("contacts", [{"No": 1}, {"No": 2}, {"No": 3, "Cases": cases}])
    crm.org.records = lambda *_, **__: [{"Id": "1", "Contacts": contacts}]
    crm.page_size = 1
    reply = await testing.run_operation(crm.client, query("SELECT Contacts FROM Account"), {})
    last = {"No": 3, "Cases": [{"No": 1}, {"No": 2}]}
    assert reply.values == ({"Contacts": [{"No": 1}, {"No": 2}, last]},)
    error = await failure(crm.client, query("SELECT Contacts FROM Account", "records_max: 2"), {})
    assert error.error_code == "records_max"


async def test_malformed_query(crm):
    error = await failure(crm.client, query("SELECT"), {})
    assert (error.error_class, error.error_code) == (ErrorClass.PERMANENT, "MALFORMED_QUERY")


async def test_describe(crm):
    crm.org.put("Account", ACME)
    config = "{type: salesforce.describe, connection: c, object: '${name}'}"
    reply = await testing.run_operation(crm.client, config, {"name": "Account"})
    assert {"name": "No__c", "type": "string"} in reply.values[0]["fields"]
    assert (await failure(crm.client, config, {"name": "../x"})).error_class is ErrorClass.DATA


async def test_upsert_creates_then_updates(crm):
    replies = [await testing.run_operation(crm.client, UPSERT, ACME) for _ in range(2)]
    assert [reply.values[0]["created"] for reply in replies] == [True, False]
    assert len(crm.org.records("Account")) == 1


async def test_single_rejected_record_is_a_data_error(crm):
    error = await failure(crm.client, UPSERT, {"No__c": "1"})
    assert (error.error_class, error.error_code) == (ErrorClass.DATA, "REQUIRED_FIELD_MISSING")


async def test_list_reports_failed_records_and_writes_the_rest(crm):
    items = [{"no": str(number), "name": "n"} for number in range(450)]
    items[3], items[420] = {"name": "no number"}, {"no": "420"}
    config = f"{UPSERT[:-1]}, partial: false, values: {{No__c: 'no', Name: name}}}}"
    reply = await testing.run_operation(crm.client, config, items)
    assert [(each.position, each.value, each.code) for each in reply.failed_records] == [
        (3, items[3], "invalid_record"),
        (420, items[420], "REQUIRED_FIELD_MISSING"),
    ]
    assert (len(reply.values), crm.api_used, set(crm.org.writes.values())) == (448, 3, {1})


async def test_locked_record_is_sent_again_alone(crm):
    crm.org.locks[crm.org.put("Account", ACME)] = 1
    step = testing.make_step(UPSERT).component
    document = testing.make_document([ACME, {"No__c": "2", "Name": "b"}])
    request = step.prepare(document, testing.make_context())
    first = await step.perform(crm.client, request, testing.make_call())
    second = await step.perform(crm.client, first.next_request, testing.make_call())
    assert first.next_delay_ms > 0
    assert (second.detail, second.next_request) == ("upsert Account: 2 written, 0 failed", None)
    assert crm.org.writes_by("Account", "No__c") == {"a/1": 1, "2": 1}


async def test_create_update_and_repeated_delete(crm):
    assert testing.make_step(write("create")).effect is Effect.ONCE
    (created,) = (await testing.run_operation(crm.client, write("create"), ACME)).values
    record = {"Id": created["id"], "Name": "New"}
    await testing.run_operation(crm.client, write("update"), record)
    assert crm.org.writes_by("Account", "Name") == {"New": 2}
    for _ in range(2):
        await testing.run_operation(crm.client, write("delete"), record)
    assert crm.org.records("Account") == []
    assert "at most 200" in (await failure(crm.client, write("create"), [ACME] * 201)).message


async def test_lost_execution_sends_nothing(crm):
    with pytest.raises(StaleToken):
        await testing.run_operation(crm.client, UPSERT, ACME, fence=testing.Fence(down=True))
    assert crm.api_used == 0
