"""`edi.send` and `edi.receive` with message schemas, and with several partners."""

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.model.errors import StepError
from molecule.sdk import TRIGGER_PROPERTY
from tests.components.builders import REGISTRY
from tests.connectors.edi.test_edi import Shop, edifact, functional, x12
from tests.unit.formats.test_edi_messages import BEG, INVOICE, PO1, SAMPLES

ORDER = BEG + PO1


def orders(*bodies, sender="ACME", number=7, kind="850"):
    sets = (
        f"ST*{kind}*{at:04}~{body}SE*{body.count('~') + 2}*{at:04}~"
        for at, body in enumerate(bodies, 1)
    )
    return x12("".join(sets), number).replace("ACME", sender)


def edifact_order(body=SAMPLES["edifact-orders"]):
    count = body.count("'") + 2
    return edifact(f"UNH+1+ORDERS:D:96A:UN'{body}UNT+{count}+1'")


@pytest.mark.parametrize(("kind", "k"), [("997", "AK"), ("999", "IK")])
async def test_an_invalid_message_is_rejected_alone_and_kept(kind, k):
    shop = Shop(acknowledge_with=kind).define("receive", schema="x12-850")
    content = orders(f"{BEG}PO1*1*two*E*é~", ORDER, "")
    [order] = await shop.run("receive", content)
    numbers = {"interchange": "000000007", "group": "5", "message": "0002"}
    assert order["edi"] == {"partner": "ACME", "type": "850", **numbers}
    assert (order["date"], shop.types["date"]) == ("2026-03-01", "date")
    assert (
        f"AK2*850*0001~{k}3*PO1*3**8~{k}4*2**6*two~{k}4*3**4*E~{k}4*4**6~{k}5*R*5~AK2*850*0002~"
        f"{k}5*A~AK2*850*0003~{k}3*BEG*2**3~{k}3*PO1*2**3~{k}5*R*5~AK9*P*3*3*1~"
    ) in shop.sent[0]
    [kept] = shop.failed
    assert kept.value == content
    assert "lines[0].quantity (PO102 at segment 3): expected a number, got 'two'" in kept.message


async def test_contrl_names_the_segment_element_and_component():
    shop = Shop(standard="edifact").define("receive", schema="edifact-orders")
    assert await shop.run("receive", edifact_order("BGM+220+A'LIN+1'QTY+21:x'UNS+S'")) == []
    assert "UCM+1+ORDERS:D:96A:UN+4'UCS+2+13'UCS+4'UCD+37+2:2'" in shop.sent[0]


async def test_an_empty_claim_is_rejected_even_without_a_schema():
    shop = Shop(acknowledge_with="999")
    assert await shop.run("receive", orders("", kind="837")) == []
    assert "IK5*R*5~AK9*R*1*1*0~" in shop.sent[0]


async def test_other_types_are_rejected_but_acknowledgements_are_matched():
    shop = Shop().define("receive", schema="x12-850").define("send", schema="x12-810")
    await shop.run("send", INVOICE)
    assert "ST*810*0001~BIG*20260302*I1~TDS*1980~CTT*0~SE*5*0001~" in shop.sent[0]
    await shop.run("receive", functional("AK1*IN*1~AK9*A*1*1*1~"))
    assert shop.errors == []
    assert await shop.run("receive", orders(ORDER, kind="860", number=8)) == []
    assert "AK5*R*1~" in shop.sent[1]


async def test_a_document_that_does_not_fit_uses_no_control_number():
    shop = Shop().define("send", schema="x12-810")
    with pytest.raises(StepError, match=r"message 2, total \(TDS01\)") as raised:
        await shop.run("send", [INVOICE, INVOICE | {"total": "much"}])
    assert raised.value.error_code == "schema_mismatch"
    assert (await shop.run("send", INVOICE))[0]["control_number"] == "1"


def mailbox(**settings):
    shop = Shop(**settings)
    shop.define("receive", schemas=["x12-850", "edifact-orders"], more_connections="*")
    shop.define("send", schema="x12-810", more_connections="*")
    overrides = {"850": {"change": {"lines.vendor_part": {"qualifier": "MG"}}}}
    return shop, {
        "acme": shop.configure(),
        "bolt": shop.configure(partner_id="BOLT", overrides=overrides, charset="iso-8859-1"),
        "euro": shop.configure(standard="edifact", transport_connection="van"),
    }


@pytest.mark.parametrize("dies_after", [0, 2, 3, 6])
async def test_one_mailbox_serves_each_partner_by_its_own_agreement(dies_after):
    shop, partners = mailbox(dies_after=dies_after)
    content = orders(ORDER) + orders(f"{BEG}PO1*1*2*EA***MG*é~", sender="BOLT")
    content += orders(ORDER, sender="EVIL") + orders(ORDER, number=8)
    received = await shop.run("receive", content.encode("latin-1"), partners)
    parts = [(each["edi"]["connection"], each["lines"][0]["vendor_part"]) for each in received]
    assert parts == [("acme", "00417"), ("acme", "00417"), ("bolt", "é")]
    assert shop.errors == ["edi_unknown_partner"]
    await shop.run("send", INVOICE | {"edi": received[2]["edi"]}, partners)
    sent = [(text[54:58], int(text[90:99])) for text in shop.sent]
    assert sent == [("ACME", 1), ("ACME", 2), ("BOLT", 1), ("BOLT", 2)]


@pytest.mark.parametrize("edi", [{}, {"connection": "other"}])
async def test_a_reply_never_falls_back_to_the_first_partner(edi):
    shop, partners = mailbox()
    with pytest.raises(StepError, match="use_connection"):
        await shop.run("send", INVOICE | {"edi": edi}, partners)


@pytest.mark.parametrize(
    ("content", "connection", "name", "accepted"),
    [
        (orders(ORDER), "acme-as2", "ACME", 1),
        (orders(ORDER), "bolt-as2", "BOLT", 0),
        (edifact_order(), "van", "VAN", 1),
        (edifact_order(), "acme-as2", "ACME", 0),
    ],
)
async def test_on_a_shared_port_a_partner_sends_only_for_itself(
    content, connection, name, accepted
):
    shop, partners = mailbox()
    trigger = {"name": "as2.listen", "message": {"connection": connection, "from": name}}
    received = await shop.run("receive", content, partners, **{TRIGGER_PROPERTY: trigger})
    assert (len(received), len(shop.sent), len(shop.errors)) == (accepted, accepted, 1 - accepted)


@pytest.mark.parametrize(
    ("more", "options", "expected"),
    [
        ("x-*", "standard: x12", "x-*: no edi connection matches"),
        ("b*", "standard: edifact", "connection bolt: the partner uses edifact"),
        ("bolt", 'standard: x12, overrides: {"850": {change: {numbr: {}}}}', "such as number"),
    ],
)
def test_partners_are_checked_before_deployment(more, options, expected):
    [error] = linted(more, options).faults
    assert expected in error.what


def test_lint_finds_a_misspelt_field_and_replies_to_the_wrong_partner():
    content = '{order_number: "${numbr}", order_date: "${date}", lines: "${lines}"}'
    reply = f"{{id: s, type: edi.send, connection: acme, schema: x12-855, content: {content}}}"
    result = linted("bolt", "standard: x12", reply)
    findings = " ".join(each.what for each in (*result.faults, *result.warnings))
    assert "numbr" in findings
    assert "replies to all partners of edi.receive are sent to acme" in findings


def linted(more, options, reply=""):
    step = f"id: r, type: edi.receive, connection: acme, schema: x12-850, more_connections: {more}"
    files = {
        f"connections/{name}.yaml": f"connection: {name}\nconnector: edi\n"
        f"options: {{local_id: S, partner_id: {name}, transport: p, {own}}}"
        for name, own in {"acme": "standard: x12", "bolt": options}.items()
    }
    files["environments/dev.yaml"] = "environment: dev"
    files["processes/p.yaml"] = (
        f"molecule: 2\nprocess: p\ntrigger: {{type: manual}}\nsteps: [{{{step}}}, {reply}]"
    )
    return lint({path: text.encode() for path, text in files.items()}, REGISTRY, Limits())
