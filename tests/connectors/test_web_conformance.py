"""The conformance adapters of the connectors and triggers that use HTTP."""

import json
from contextlib import suppress

import pytest
from lxml import etree

from molecule.component.contract import Receipt
from molecule.connectors.odata import multipart
from molecule.model.codec import lossless_json
from molecule.model.errors import StepError
from molecule.sdk import testing as kit
from molecule.sdk.testing.triggers import FakeTriggerContext, TriggerIdle
from tests.connectors.soap.builders import a_schema, an_echo
from tests.fakes.scripted_http import run, serving

NUMBERS = {f"n{at}": lossless_json.loads(str(n)) for at, n in enumerate(kit.SAMPLE_NUMBERS)}
RECORD = {"Name": kit.SAMPLE_TEXT, **NUMBERS}
AS_TEXT = {name: str(value) for name, value in RECORD.items()}
REASON = "The period is closed"
ID = "001000000000001AAA"


@pytest.fixture
async def server():
    async with serving() as running:
        yield running


def last_sent(server):
    return lossless_json.loads(server.bodies[-1])


def same_json(original, copy):
    """Compare the JSON, in which a long number differs from a string of its digits."""
    return kit.RoundTrip(*map(lossless_json.canonical_json, (original, copy)))


def rejected(server, attempt, body=b""):
    server.respond(body, 401)
    return kit.RejectedLogin(attempt, lambda: len(server.requests))


async def watched(client, config, rounds=1, cluster=None):
    context = FakeTriggerContext(cluster or kit.FakeCluster(), client, rounds=rounds)
    with suppress(TriggerIdle):
        await kit.make_trigger(config).run(context)
    return context


class TestHttp(kit.Conformance):
    connectors = ("http",)

    async def round_trip(self, server):
        client = await server.connect()
        for content, kind in (
            (kit.SAMPLE_BYTES, "image/png"),
            (lossless_json.dumps(RECORD), "application/json"),
        ):
            server.respond(content, kind=kind)
            server.respond()
            (value,) = (await run(client, "http.request")).values
            await run(client, "http.request", value, method="PUT")
            yield kit.RoundTrip(content, server.bodies[-1])
        for items in ("rows", "$list(rows)"):
            server.respond({"rows": [RECORD], "next": NUMBERS["n2"]})
            server.respond({"rows": []})
            reply = await run(
                client, "http.paginate", method="POST", by="cursor", next="next", items=items
            )
            yield same_json([RECORD], list(reply.values))
            yield same_json({"page": NUMBERS["n2"]}, last_sent(server))
        server.respond()
        await run(
            client,
            "http.request",
            RECORD,
            method="PUT",
            path="/${n2}",
            query={"a": "${n3}"},
            body={name: f"${{{name}}}" for name in RECORD},
        )
        yield same_json(RECORD, last_sent(server))
        yield kit.RoundTrip("/{n2}?a={n3}".format_map(AS_TEXT), server.requests[-1].raw_path)

    async def refusal(self, server):
        client = await server.connect()
        for status in (200, 422):
            server.respond({"errors": [{"message": REASON}]}, status)
            attempt = run(client, "http.request", {"query": "mutation { a }"}, method="POST")
            yield kit.Refusal(attempt, REASON)

    async def step_login(self, server):
        for type_ in ("http.request", "http.paginate"):
            yield rejected(server, run(await server.connect(), type_))


class TestOData(kit.Conformance):
    connectors = ("odata",)
    triggers = ("odata.watch",)
    WATCH = "{type: odata.watch, connection: c, entity_set: A}"

    async def watch(self, server, *pages):
        for page in pages:
            server.respond({"value": page, "@odata.deltaLink": "A?d=1"}, 200 if page else 410)
        return await watched(await server.connect("odata"), self.WATCH, sum(map(bool, pages)))

    async def round_trip(self, server):
        (value,) = (await self.watch(server, [RECORD])).cluster.values()
        yield same_json(RECORD, value)
        for version in ("v2", "v4"):
            server.respond({}, 201)
            client = await server.connect("odata", version=version)
            await run(client, "odata.create", value, entity_set="A", types={"n1": "Int64"})
            # OData writes an Int64 or a Decimal as a string, to protect it from doubles.
            yield kit.RoundTrip(AS_TEXT | {"n0": 0}, json.loads(server.bodies[-1]))
        assert server.requests[-1].headers["Content-Type"].endswith(";IEEE754Compatible=true")
        server.respond({"error": {"message": "Conflict with 'IEEE754Compatible'"}}, 400)
        server.respond({}, 201)
        await run(client, "odata.create", value, entity_set="A")
        yield same_json(RECORD, last_sent(server))

    async def refusal(self, server):
        client = await server.connect("odata")
        error = {"error": {"code": "7", "message": REASON, "target": "Date"}}
        for status in (200, 400):
            server.respond(error, status)
            yield kit.Refusal(run(client, "odata.create", entity_set="A"), f"Date: {REASON}")
        server.respond({"value": [RECORD], **error})
        yield kit.Refusal(run(client, "odata.query", entity_set="A"), REASON)

    async def step_login(self, server):
        yield rejected(server, run(await server.connect("odata"), "odata.create", entity_set="A"))

    async def trigger_login(self, server):
        yield rejected(server, kit.run_trigger(await server.connect("odata"), self.WATCH))

    async def gap(self, server):
        yield kit.Gap(await self.watch(server, [{"id": 1}], None, [{"id": 2}]), "deletions")

    async def duplicate(self, server):
        entity = {"@odata.id": "A(1)", "@odata.etag": "1"}
        yield kit.Duplicate(await self.watch(server, [entity], None, [entity]))

    async def order(self, server):
        context = await self.watch(server, *([{"id": 1, "n": n}] for n in (1, 2)))
        yield kit.Order(context.cluster, [1, 2], lambda value: value["n"])

    async def test_a_batch_has_a_receipt_and_exact_numbers(self, server):
        head = b"Content-Type: application/http\r\n\r\nHTTP/1.1 200 OK\r\n\r\n"
        kind, content = multipart.join([head + b"{}", head + b'{"error":{"message":"No"}}'], "b")
        server.respond(content, kind=kind)
        client = await server.connect("odata")
        reply = await run(client, "odata.batch", [RECORD, {}, 7], entity_set="A", action="create")
        assert (reply.receipt, len(reply.failed_records)) == (Receipt(3, 1), 2)
        assert server.bodies[0].count(b"IEEE754Compatible=true") == 1
        assert b'"9007199254740993"' in server.bodies[0]

    async def test_a_v2_action_is_json_and_a_sign_in_page_does_not_confirm_it(self, server):
        server.respond(b"<html>Sign in</html>", kind="text/html")
        with pytest.raises(StepError, match="web page"):
            await run(await server.connect("odata", version="v2"), "odata.action", name="Post")
        assert server.requests[0].content_type == "application/json"


class TestSoap(kit.Conformance):
    connectors = ("soap",)

    async def echo(self, server, value):
        fields = zip(RECORD, ("string", "int", "integer", "long", "decimal"), strict=True)
        elements = "".join(f'<element name="{name}" type="{type_}"/>' for name, type_ in fields)
        step = an_echo(a_schema(f"<sequence>{elements}</sequence>"))
        request = step.prepare(kit.make_document(value), kit.make_context())
        return await step.perform(await server.connect("soap"), request, kit.make_call())

    def respond(self, server, body, status=200):
        start = '<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/">'
        server.respond(f"{start}<s:Body>{body}</s:Body></s:Envelope>".encode(), status, "text/xml")

    async def round_trip(self, server):
        fields = "".join(f"<{name}>{text}</{name}>" for name, text in AS_TEXT.items())
        value = RECORD
        for _ in range(2):
            self.respond(server, f'<R xmlns="urn:t">{fields.replace("&", "&amp;")}</R>')
            (value,) = (await self.echo(server, value)).values
            sent = etree.fromstring(server.bodies[-1]).find(".//{*}R")
            yield kit.RoundTrip(list(AS_TEXT.values()), [child.text for child in sent])

    async def refusal(self, server):
        fault = f"<faultcode>s:Client</faultcode><faultstring>{REASON}</faultstring>"
        for status in (200, 500):
            self.respond(server, f"<s:Fault>{fault}</s:Fault>", status)
            yield kit.Refusal(self.echo(server, RECORD), REASON)

    async def step_login(self, server):
        yield rejected(server, self.echo(server, RECORD))


OUTCOME = {
    "resourceType": "OperationOutcome",
    "issue": [{"severity": "error", "diagnostics": REASON}],
}
CLAIM = {"resourceType": "Claim", "id": "7", **RECORD}
CREATE = {"action": "create", "resource": CLAIM}


class TestFhir(kit.Conformance):
    connectors = ("fhir",)

    async def round_trip(self, server):
        client = await server.connect("fhir")
        server.respond(CLAIM)
        server.respond(OUTCOME, Location="Claim/7/_history/2")
        (value,) = (await run(client, "fhir.read", resource_type="Claim", resource_id="7")).values
        await run(client, "fhir.update", value)
        yield same_json(CLAIM, last_sent(server))

    async def refusal(self, server):
        client = await server.connect("fhir")
        for status in (200, 422):
            for type_, value in (("fhir.create", CLAIM), ("fhir.transaction", [CREATE])):
                server.respond(OUTCOME, status)
                yield kit.Refusal(run(client, type_, value), REASON)

    async def step_login(self, server):
        yield rejected(server, run(await server.connect("fhir"), "fhir.create", CLAIM))

    async def test_a_batch_has_a_receipt(self, server):
        responses = ({"status": status, "outcome": OUTCOME} for status in ("201", "200", "400"))
        server.respond({"entry": [{"response": response} for response in responses]})
        reply = await run(await server.connect("fhir"), "fhir.batch", [*[CREATE] * 3, 7])
        assert (reply.receipt, len(reply.failed_records)) == (Receipt(4, 1), 3)


class TestHubSpot(kit.Conformance):
    connectors = ("hubspot",)

    async def upsert(self, server, value):
        client = await server.connect("hubspot", auth={"type": "bearer"})
        return await run(client, "hubspot.upsert", value, object="deals", id_property="Name")

    async def round_trip(self, server):
        value = RECORD
        for _ in range(2):
            server.respond({"results": [{"id": "1", "properties": AS_TEXT}]})
            value = (await self.upsert(server, value)).values[0]["properties"]
            yield kit.RoundTrip(AS_TEXT, last_sent(server)["inputs"][0]["properties"])

    async def refusal(self, server):
        error = {"status": "error", "category": "VALIDATION_ERROR", "message": REASON}
        for body, status in ((error, 200), (error, 400), ({"results": [], "errors": [error]}, 207)):
            server.respond(body, status)
            yield kit.Refusal(self.upsert(server, [RECORD]), REASON)

    async def step_login(self, server):
        yield rejected(server, self.upsert(server, RECORD), {"category": "INVALID_AUTHENTICATION"})

    async def test_a_receipt_counts_only_confirmed_associations(self, server):
        server.respond({"results": [{"from": {"id": a}, "to": {"id": b}} for a, b in ("12", "21")]})
        pairs, types = [{"from": 1, "to": to} for to in (2, 3)], {"from": "deals", "to": "notes"}
        reply = await run(await server.connect("hubspot"), "hubspot.associate", pairs, **types)
        assert reply.receipt == Receipt(2, 1)


NO_RECORDS = {"totalSize": 0, "done": True, "records": []}
WRITE = {"name": "a", "action": "create", "object": "Account", "values": RECORD}


class TestSalesforce(kit.Conformance):
    connectors = ("salesforce",)

    async def round_trip(self, server):
        client = await server.connect("salesforce")
        record = {"attributes": {"type": "Account"}, "Id": ID, **RECORD}
        server.respond({"totalSize": 1, "done": True, "records": [record]})
        server.respond([{"success": True, "id": ID}])
        (value,) = (await run(client, "salesforce.query", query="SELECT Id FROM Account")).values
        reply = await run(client, "salesforce.update", [value, {}], object="Account")
        yield same_json([record], last_sent(server)["records"])
        assert reply.receipt == Receipt(2, 1)

    async def refusal(self, server):
        client, errors = await server.connect("salesforce"), [{"errorCode": "X", "message": REASON}]
        failed = {"success": False, "errors": errors}
        for body, status in ((errors, 400), (errors, 200), ([failed], 200)):
            server.respond(body, status)
            yield kit.Refusal(run(client, "salesforce.create", [RECORD], object="Account"), REASON)
        server.respond({"compositeResponse": [{"httpStatusCode": 200, "body": failed}]})
        yield kit.Refusal(run(client, "salesforce.composite", WRITE), REASON)

    async def step_login(self, server):
        auth = {"type": "oauth2.client_credentials", "client": "c"}
        client = await server.connect("salesforce", auth=auth)
        yield rejected(server, run(client, "salesforce.composite", WRITE))

    async def test_a_bulk_job_has_a_receipt_and_exact_numbers(self, server):
        counts = {"numberRecordsProcessed": 3, "numberRecordsFailed": 1}
        for body in ({"id": ID}, b"", {"state": "JobComplete", **counts}, b"sf__Error,Name\nX,a\n"):
            server.respond(body)
        client = await server.connect("salesforce")
        reply = await run(
            client, "salesforce.bulk", [*[RECORD] * 3, {}], object="A", external_id="Name"
        )
        assert (reply.receipt, len(reply.failed_records)) == (Receipt(4, 2), 2)
        assert b'"9007199254740993","12345678901234567.89"' in server.bodies[1]


class TestSalesforceWatch(kit.Conformance):
    triggers = ("salesforce.watch",)
    WATCH = "{type: salesforce.watch, connection: c, object: Account, fields: [Name]}"

    async def watch(self, server, fields, cluster=None):
        record = {"Id": ID, "SystemModstamp": "2020-01-01T00:00:00.000+0000", **fields}
        server.respond({"totalSize": 1, "done": True, "records": [record]})
        return await watched(await server.connect("salesforce"), self.WATCH, cluster=cluster)

    async def round_trip(self, server):
        (value,) = (await self.watch(server, RECORD)).cluster.values()
        yield same_json(RECORD, {name: value[name] for name in RECORD})

    async def duplicate(self, server):
        cluster = (await self.watch(server, RECORD)).cluster
        yield kit.Duplicate(await self.watch(server, RECORD, cluster))

    async def order(self, server):
        cluster = (await self.watch(server, {"Name": "a"})).cluster
        await self.watch(server, {"Name": "b"}, cluster)
        yield kit.Order(cluster, ["a", "b"], lambda value: value["Name"])

    async def trigger_login(self, server):
        auth = {"type": "oauth2.client_credentials", "client": "c"}
        client = await server.connect("salesforce", auth=auth)
        yield rejected(server, kit.run_trigger(client, self.WATCH))

    async def gap(self, server):
        for day in (1, 10, 20):
            server.respond(NO_RECORDS, Date=f"{day} Jan 2030 12:00:00 GMT")
        server.respond(NO_RECORDS, Date="20 Feb 2030 12:00:00 GMT")
        config = self.WATCH.replace("}", ", include_deleted: true}")
        client, cluster = await server.connect("salesforce"), kit.FakeCluster()
        for _ in range(3):
            assert (await watched(client, config, cluster=cluster)).gaps == []
        yield kit.Gap(await watched(client, config, cluster=cluster), "from 2030-01-20")
