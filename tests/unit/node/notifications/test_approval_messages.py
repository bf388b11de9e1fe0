"""An approver receives a readable request with a link, and only the values that were chosen."""

import email
import email.policy
from dataclasses import replace
from types import SimpleNamespace

import pytest

from molecule.cluster.rules.reporting.notification_codec import decode_notification
from molecule.component.approval_pause import Decision, Question
from molecule.connectors.mail import mime
from molecule.engine.checkpoints.approval_codec import OpenApproval
from molecule.hybrid.residency import Residency
from molecule.model.alerting.notification_routes import Route
from molecule.model.errors import Unavailable
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.node.access.records.site_attachment_records import MANAGED
from molecule.node.notifications.approval_messages import ApprovalStatus
from molecule.node.notifications.failure_messages import FailureMessages
from molecule.worker.services import notification_formats as formats
from tests.unit.cluster.builders import ENVIRONMENT
from tests.unit.node.notifications.notifier_fixture import Site, make_notification

DAY_MS = 86_400_000
LINK = "https://m.example.com/approvals/e1.00ab12cd"
STORED = make_notification(
    "e1.00ab12cd",
    kind="approval",
    name="ApprovalWaiting",
    severity="ticket",
    environment=ENVIRONMENT,
    title="purchase waits for a decision at review",
    text="molecule approval show e1.00ab12cd",
    labels={"process": "purchase", "execution": "e1", "approval": "e1.00ab12cd"},
)
CLOSED = replace(STORED, state="resolved")
QUESTION = Question(
    choices=("approve", "reject"),
    show='{"Item":"laptop","Amount":1450.5,"Account":"DE02"}',
    on_timeout="reject",
    text="May Ada buy it?",
    notify_values=("Item", "Amount"),
)
DECIDED = ApprovalStatus(decision=Decision("reject", "user:maria", DAY_MS))


def asking(**changes):
    return ApprovalStatus(OpenApproval("review", replace(QUESTION, **changes), 0, DAY_MS))


def word(status, notice=STORED, *, by="mail", is_from_hub=False, share=()):
    managed = SimpleNamespace(get=lambda kind, _: (is_from_hub and kind == MANAGED.name) or None)
    route = Route(environment=ENVIRONMENT, name="managers", by=by, connection="c")
    messages = FailureMessages("https://m.example.com", Residency(SiteSettings(share=share)))
    return messages.word_approval(SimpleNamespace(access=managed), route, notice, status)


def test_the_subject_of_several_messages_shows_an_open_request_and_no_single_outcome():
    approved = word(ApprovalStatus(decision=Decision("approve", "user:maria", DAY_MS)), CLOSED)
    assert formats.subject([approved, word(DECIDED, CLOSED)]) == "2 requests are no longer open"
    subject = formats.subject([approved, word(asking())])
    assert subject == "Approval needed: May Ada buy it? (and 1 more)"


def test_a_request_has_the_question_the_chosen_values_the_deadline_and_the_link():
    notices = [word(asking())]
    assert formats.subject(notices) == "Approval needed: May Ada buy it?"
    assert formats.plain_text(notices).splitlines() == [
        *("May Ada buy it?", "", "Item: laptop", "Amount: 1450.5", ""),
        'Please decide by 1970-01-02 00:00 UTC. After that, the answer is "reject".',
        "",
        f"Request ab12cd of purchase in {ENVIRONMENT}",
        f"Review and decide: {LINK}",
    ]
    assert LINK in formats.slack(notices)["text"]
    assert formats.pagerduty(notices, routing_key="k", part="p")["links"][0]["href"] == LINK


@pytest.mark.parametrize("by", ["mail", "webhook"])
def test_a_step_that_chose_no_values_sends_none(by):
    notice = word(asking(text="", notify_values=()), by=by)
    assert notice.runbook == LINK
    assert not any(value in repr(notice) for value in ("laptop", "1450", "DE02"))


@pytest.mark.parametrize("by", ["mail", "webhook"])
@pytest.mark.parametrize(
    ("share", "is_sent"), [((), False), (("error_messages",), False), (("payloads",), True)]
)
def test_a_hubs_route_gets_values_only_if_the_site_shares_payloads(by, share, is_sent):
    sent = repr(word(asking(), by=by, is_from_hub=True, share=share))
    assert ("Ada" in sent, "laptop" in sent, "DE02" in sent) == (is_sent, is_sent, False)


def test_a_webhook_keeps_its_fields_and_gains_labels():
    added = {"question": "May Ada buy it?", "value.Item": "laptop", "value.Amount": "1450.5"}
    notice = word(asking(), by="webhook")
    labels = {**STORED.labels, **added, "deadline": notice.labels["deadline"]}
    assert notice == replace(STORED, runbook=LINK, labels=labels)
    assert labels["deadline"].startswith("1970-01-02T00:00:00")
    body = formats.webhook([notice], key="k", route="r")
    assert body["title"] == f"[ticket] [{ENVIRONMENT}] {STORED.title}"
    labels = word(DECIDED, CLOSED, by="webhook").labels
    assert (labels["choice"], labels["decided_by"]) == ("reject", "user:maria")


@pytest.mark.parametrize(
    ("status", "subject", "sentence"),
    [
        (DECIDED, "Rejected", "Rejected by maria on 1970-01-02 00:00 UTC."),
        (ApprovalStatus(), "Closed", "No person decided it"),
    ],
)
def test_the_closing_message_has_the_outcome_and_no_commands(status, subject, sentence):
    notices = [word(status, CLOSED)]
    assert formats.subject(notices) == f"{subject}: purchase, request ab12cd"
    assert sentence in formats.plain_text(notices)
    assert "molecule approval" not in formats.plain_text(notices)


def test_values_stay_text():
    show = r'{"Item":"<!channel>\nAmount: 1","Amount":9}'
    notices = [word(asking(text="Buy\r\nCc: =?utf-8?q?a=0Ab?=", show=show))]
    (sender,) = mime.check_addresses("erp@example.com", "from")
    content = mime.compose(
        mime.OutgoingMail(sender=sender, to=[sender], subject=formats.subject(notices), at_ms=0)
    )
    mail = email.message_from_bytes(content, policy=email.policy.default)
    assert (mail["subject"], mail["cc"]) == ("Approval needed: Buy Cc: = ?utf-8?q?a=0Ab?=", None)
    assert "\nItem: &lt;!channel&gt; Amount: 1\nAmount: 9\n" in formats.slack(notices)["text"]


def test_a_mail_lists_every_request_and_a_cut_slack_message_links_to_the_list():
    notices = [word(asking())] * 30
    assert formats.plain_text(notices).count(LINK) == 30
    assert formats.slack(notices)["text"].endswith("All requests: https://m.example.com/approvals")


@pytest.mark.parametrize("is_readable", [True, False])
async def test_a_request_is_sent_apart_from_alerts_and_its_values_are_not_stored(is_readable):
    async def pending_question(_name):
        if not is_readable:
            raise Unavailable("no voter has the checkpoint")
        return asking().pending

    site = Site(by="mail", alerts=["page", "ticket"])
    site.approvals = SimpleNamespace(pending_question=pending_question)
    site.notifier = site.leader()
    site.replica.start("e1")
    await site.notifier.notify(STORED)
    await site.notifier.notify(make_notification())
    assert sorted(await site.round()) == [["a"], [STORED.id]]
    sent = {one.id: one for order in site.sent for one in order.delivery.notices}
    notice = decode_notification(sent[STORED.id])
    assert ("Item: laptop" in notice.text) == is_readable
    assert notice.runbook == "https://molecule.example.com/approvals/e1.00ab12cd"
    assert "laptop" not in repr(site.replica.state.controls.notices)
