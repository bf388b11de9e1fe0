"""Mail, queues, JMS and trading partners."""

import pytest

from tests.unit.boomi import exports as x
from tests.unit.boomi.connectors.builders import assign, chain, connector, generic, show, use
from tests.unit.boomi.test_connectors import ROWS_TO_CSV

LISTEN = use("take", attributes='actionType="Listen"')


def test_mail_with_an_attachment(imported):
    send = '<MailSendAction disposition="attachment" from="a@example.com" subject="${id}"/>'
    fields = {"toAddress": "b@example.com;c@example.com;", "body": "Hello", "filename": "a.txt"}
    process = chain(
        to=assign({f"connector.mail.{k}": v for k, v in fields.items()}), send=use("send")
    )
    result = imported(connector("mail", '<Mail host=""/>', send=send), process)
    # The MIME boundary is arbitrary, so read the mail from the report of a failed comparison.
    with pytest.raises(AssertionError) as report:
        result.check(expect={"effects": [{"step": "send", "sent": ""}]})
    report.match(r"To: b@example.com, c@example.com.*Subject: \$\{id\}.*Hello.*a\.txt.*eA==")


def test_received_mail_is_its_body(imported):
    settings = generic(inboundHost="mail.example.com", inboundUsername="a@example.com")
    result = imported(
        connector("mailsdk", settings, take=generic('customOperationType="RECEIVE"')),
        chain(start=use("take"), show=show("connector.mailsdk.fromAddress")),
    )
    mail = {"from": {"address": "b@example.com"}, "text": "Hello", "html": None}
    result.check(input=[mail], expect={"documents": ["b@example.com|Hello"]})
    assert "plaintext secret" not in result.command("lint")


def test_an_atom_queue_carries_document_properties(imported):
    settings = "<QueueSettings><queueComponentId>jobs</queueComponentId></QueueSettings>"
    result = imported(
        x.component("jobs", "queue", "<QueueModel><Name>jobs</Name></QueueModel>"),
        connector(
            "queue", settings, put='<QueueSendAction batchSize="1"/>', take="<QueueGetAction/>"
        ),
        chain(mark=assign({"dynamicdocument.ID": "7"}), put=use("put"), end="halt"),
        chain("worker", start=LISTEN, show=show("dynamicdocument.ID")),
    )
    message = {"document": "x", "properties": {"ID": "7"}}
    result.check(expect={"effects": [{"step": "put", "sent": message}]})
    result.check(process="worker", input=[message], expect={"documents": ["7|x"]})


def test_a_topic_has_one_queue_for_each_subscription(imported):
    streams = connector(
        "officialboomi-a-events-prod",
        generic(),
        put=generic('customOperationType="PRODUCE"', topic="orders"),
        take=generic(topic="orders", subscription="erp"),
        other=generic(topic="orders", subscription="crm"),
    )
    result = imported(streams, chain(put=use("put"), end="halt"), chain("worker", start=LISTEN))
    assert [step["queue"] for step in result.read()["steps"][:2]] == ["orders-crm", "orders-erp"]
    assert result.read("processes/worker")["trigger"] == {"type": "queue", "queue": "orders-erp"}


def test_jms_becomes_amqp(imported):
    jms = connector(
        "a-jmsv2-prod",
        generic(server_type="ACTIVEMQ_CLASSIC"),
        take=generic('operationType="LISTEN"', destination="topic:orders"),
        put=generic('customOperationType="SEND"', destination="dynamicQueues/erp"),
    )
    result = imported(jms, chain(start=LISTEN, put=use("put"), end="halt"))
    result.check(expect={"sent": {"put": ["x"]}})
    process = result.read()
    assert (process["trigger"]["topic"], process["steps"][0]["queue"]) == ("orders", "erp")
    assert "target.url: is not filled in" in result.command("lint")


def test_a_trading_partner_becomes_edi_over_as2(imported):
    def partner(name):
        body = (
            f'<TradingPartner><X12Options/><ISAControlInfo interchangeid="{name}" '
            'interchangeidqual="01"/><GSControlInfo gsVersion="004010"/>'
            '<CommunicationOption method="as2"><AS2SendSettings url="https://example.com/as2"/>'
            f'<ActionObject><AS2PartnerObject><partnerInfo as2Id="{name}"/><AS2MessageOptions '
            'signed="true" signingDigestAlg="SHA256"/><AS2MDNOptions/></AS2PartnerObject>'
            "</ActionObject></CommunicationOption></TradingPartner>"
        )
        return x.component(name, "tradingpartner", body)

    options = (
        '<tradingpartneraction standard="x12" myTradingPartnerId="shop"><TradingPartners>'
        '<TradingPartner partnerId="acme"/></TradingPartners></tradingpartneraction>'
    )
    process = x.process(
        "main",
        {"documents": "send", "acknowledgements": "send"},
        x.shape("send", "tradingpartneraction", options, {"errors": "halt"}),
        x.STOP,
    ).replace("<passthroughaction/>", options)
    result = imported(partner("shop"), partner("acme"), process)
    result.command("lint")
    assert [step["type"] for step in result.read()["steps"]] == ["edi.receive", "edi.send", "stop"]
    agreed = {"local_id": "shop", "partner_qualifier": "01", "transport": "deliver-to-acme"}
    assert agreed.items() <= result.read("connections/acme")["options"].items()
    assert result.read("connections/acme-2")["options"]["sign"] == "sha256"

    as_text = chain(start=("", options), show=show(), send=("tradingpartneraction", options))
    as_text = as_text.replace('identifier=""', 'identifier="documents"', 1)
    reasons = imported(partner("shop"), partner("acme"), as_text).reasons
    assert "show uses the EDI text" in reasons
    assert "`edi.send` takes a message" in reasons


def test_a_query_whose_rows_go_to_a_queue_still_deploys(imported):
    settings = "<QueueSettings><queueComponentId>jobs</queueComponentId></QueueSettings>"
    read = '<DatabaseGetAction batchCount="1"><ReadProfile profileId="rows"/></DatabaseGetAction>'
    steps = x.action("query", "db", "read", "put"), x.action("put", "target", "put", "done")
    result = imported(
        x.component("jobs", "queue", "<QueueModel><Name>jobs</Name></QueueModel>"),
        connector("queue", settings, put='<QueueSendAction batchSize="1"/>'),
        ROWS_TO_CSV + x.operation("read", read),
        x.process("main", "query", *steps, x.RETURN).replace("passthroughaction", "noaction"),
    )
    assert result.read()["accept_warnings"] == ["dropped_change"]
    result.command("lint")
