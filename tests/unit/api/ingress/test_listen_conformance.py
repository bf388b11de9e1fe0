"""The conformance adapter of `http.listen`."""

from types import SimpleNamespace

from molecule.model.codec import payload
from molecule.sdk import testing as kit
from tests.unit.api.ingress import test_handler

node_client = test_handler.node_client
NOT_APPLICABLE = {
    "gap": "Callers push each request, and receive an error if it is not accepted.",
    "order": "HTTP defines no order between requests.",
    "trigger_login": "A listener does not log in anywhere.",
}


class TestHttpListen(kit.Conformance):
    triggers = ("http.listen",)
    not_applicable = NOT_APPLICABLE

    async def round_trip(self, http, node_client):
        node_client.resources["listeners"]["items"][0]["body_bytes_max"] = 1_000
        numbers = f"[{','.join(map(str, kit.SAMPLE_NUMBERS))}]".encode()
        response = await http.post("/in/dev/orders/7", content=numbers, headers=test_handler.JSON)
        yield kit.RoundTrip(b"[%b]" % numbers, response.content)
        node_client.calls.clear()
        query, headers = {"name": kit.SAMPLE_TEXT}, {"content-type": "image/png"}
        await http.post("/in/dev/orders/7", content=kit.SAMPLE_BYTES, params=query, headers=headers)
        (submission,) = test_handler.submitted(node_client).submissions
        (document,) = payload.decode_documents(submission.input)
        yield kit.RoundTrip(kit.SAMPLE_BYTES, document.value)
        yield kit.RoundTrip(query, document.properties["trigger"]["query"])

    async def duplicate(self, http):
        first, second = [
            (await http.post("/in/dev/orders/7", json=1, headers={"idempotency-key": "k"})).headers
            for _ in range(2)
        ]
        assert "molecule-repeated-key" not in first
        # A listener has no trigger context, and reports a duplicate to its caller.
        cluster = SimpleNamespace(executions={one["molecule-execution"] for one in (first, second)})
        duplicates = second.get_list("molecule-repeated-key")
        yield kit.Duplicate(SimpleNamespace(cluster=cluster, duplicates=duplicates))
