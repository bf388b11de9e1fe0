"""`once_per` ignores the values that an operation adds to its request, and nothing else."""

import json
from dataclasses import replace
from email.utils import parsedate_to_datetime

import pytest

from molecule.engine.operations import record_keys
from molecule.model.codec import payload
from molecule.model.encoding.key_sets import digest
from molecule.model.records.record_keys import RecordKey
from tests.components.builders import a_context, a_document, a_step
from tests.connectors.mail_servers import PASSWORD, an_smtp_server
from tests.connectors.profiles.desk import serving
from tests.fakes.loads import Load

MAIL = "type: mail.send, from: shop@example.com, to: ann@example.com, subject: Invoice"


async def stored_keys(step, connector, settings):
    """Send the amounts 10, 10 and 11 a minute apart, and return the digests of each run."""
    digests = []
    for minute, amount in enumerate(("10", "10", "11")):
        text = f"steps: [{{id: it, connection: app, {step}, once_per: {{invoice: key}}}}]"
        execution = Load(text, {"app": (connector, settings)}, {"key": 1, "amount": amount})
        execution.submitted_at_ms += minute * 60_000
        outcome = await execution.outcome()
        assert outcome.state == "COMPLETED", outcome.error
        digests.append([one.record.request for one, _ in execution.node.intents.values()])
    return digests


@pytest.mark.parametrize(
    "content",
    [
        "text: 'Pay ${amount}'",
        'text: "a\\nDate: ${amount}\\nb"',
        "text: Pay, html: '<b>${amount}</b>'",
        "text: Pay, html: Pay, attachments: [{from: amount, name: a.txt}]",
        "text: Pay, bcc: 'copy${amount}@example.com'",
    ],
)
async def test_a_mail_differs_only_by_its_content(content, tmp_path, monkeypatch):
    monkeypatch.setenv("WORD", PASSWORD)
    with an_smtp_server(tmp_path) as server:
        first, same, changed = await stored_keys(f"{MAIL}, {content}", "mail", server.settings())
    assert first == same != changed
    dates = [parsedate_to_datetime(mail["Date"]).timestamp() for mail in server.mails]
    assert dates == [1_700_000_000, 1_700_000_060, 1_700_000_120]


async def test_a_time_that_the_process_asks_for_is_a_difference(tmp_path, monkeypatch):
    monkeypatch.setenv("WORD", PASSWORD)
    with an_smtp_server(tmp_path) as server:
        step = f"{MAIL}, text: '${{$now()}}'"
        first, second, _ = await stored_keys(step, "mail", server.settings())
    assert first != second


async def test_a_paged_request_differs_only_by_what_it_sends():
    step = (
        "type: http.paginate, method: POST, path: /jobs, body: {amount: '${amount}'}, "
        "by: link, items: rows, effect: once"
    )
    async with serving(*[{"rows": [{"id": 1}]}] * 3) as server:
        settings = json.dumps({"base_url": server.url, "tls": "off"})
        first, same, changed = await stored_keys(step, "http", settings)
    assert first == same != changed


async def test_other_operations_keep_the_digest_of_earlier_releases():
    step = "type: http.request, method: POST, path: /pay, body: {amount: '${amount}'}"
    async with serving({}, {}, {}) as server:
        settings = json.dumps({"base_url": server.url, "tls": "off"})
        first, same, changed = await stored_keys(step, "http", settings)
    operation = a_step(f"{{connection: app, {step}}}").component
    request = operation.prepare(a_document({"amount": "10"}), a_context())
    encoded = payload.encode_value({"target": "POST /pay", "body": request.body})
    assert first == same == [digest(encoded)[:8]] != changed


def test_the_mail_about_a_later_change_still_differs_under_an_inherited_key():
    node, context, keys = a_step(f"{{connection: app, {MAIL}, text: Changed}}"), a_context(), []
    for now_ms in (0, 60_000):
        later = replace(context, names=replace(context.names, now_ms=now_ms))
        request = node.component.prepare(a_document({}), later)
        key = RecordKey(b"record", 1_000)
        keys.append(record_keys.for_intent(node, key, request))
    assert keys[0].request != keys[1].request
