"""A site limits the operations, parameters, rights and response fields of its hub."""

import orjson
import pytest

from molecule.access import policy
from molecule.access.grants import Resource, Right
from molecule.access.policy import ADMIN, Actor, ActorKind
from molecule.hybrid.relay import allow_list, callers
from molecule.hybrid.relay.response_filter import Disclosure
from molecule.hybrid.relay.site_executions import filter_result
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.node.access.payloads.declared_queues import literal_names
from molecule.wire.v1 import door_pb2 as d
from tests.fakes.gateway_service import an_execution

SECRET = "mrs jones"


def filtered(operation, view, *shared):
    return Disclosure("east", shared, b"key").record(allow_list.lookup(operation).response, view)


def at_site(actor, *, reads_data=True, **settings):
    caller = callers.describe(actor, d.Credentials(bearer="mol_secret"))
    assert "mol_secret" not in caller.model_dump_json()
    return callers.site_actor(
        caller, SiteSettings(**settings), needs="site.control", reads_data=reads_data
    )


def test_metadata_is_copied_unchanged():
    execution = an_execution(idempotency_key="", reason="NO_BED", error_code="NO_BED")

    assert filtered("execution", execution) == execution


@pytest.mark.parametrize(
    "fields",
    [
        {"added_later": SECRET},
        {"added_later": 19630412},
        {"attempts": SECRET},
        {"process": {"name": SECRET}},
        {"approvals": [[SECRET]]},
        {"last_death": SECRET},
        {"reason": SECRET},
        {"traceparent": SECRET},
        {"error_code": SECRET},
        {"group": f"dev/import/{SECRET}.csv"},
        {"doubts": [{"effect_key": SECRET, "document": SECRET, "target": SECRET}]},
    ],
)
def test_unlisted_fields_wrong_types_and_derived_values_are_withheld(fields):
    sent = orjson.dumps(filtered("execution", an_execution(**fields))).decode()

    assert SECRET not in sent
    assert "19630412" not in sent


def test_an_alias_is_stable_and_depends_on_the_secret_of_the_site():
    east, west = Disclosure("east", (), b"east"), Disclosure("west", (), b"west")

    assert east.alias("a") == east.alias("a")
    assert len({east.alias("a"), east.alias("b"), west.alias("a")}) == 3


def test_only_a_queue_name_without_a_template_is_declared():
    source = '{queue: a, key: k}\nqueue: "b.c"\nqueue: d-${ward}\nqueue: "${ward}"\nqueue: e # f'

    assert literal_names(source) == {"a", "b.c", "e"}


def test_an_explanation_is_rebuilt_from_the_shared_facts():
    facts = {"step": "book", "error_code": "NO_BED", "error": "ward full", "reason": SECRET}
    answer = {"question": "ended", "text": f"failed: {SECRET} (ward full)", "facts": facts}
    view = {"execution": "e1", "state": "FAILED", "answers": [answer]}

    assert filtered("why", view, "error_messages")["answers"][0]["text"] == (
        "failed: [withheld by the site: logs], in step book, NO_BED, ward full"
    )


def test_an_alert_is_rebuilt_from_the_catalog():
    labels = {"process": "orders", "patient": SECRET}
    alert = {"name": "DeadLettersGrowing", "labels": labels, "text": SECRET, "first": SECRET}

    shared = filtered("alert", alert)

    assert "orders" in shared["text"]
    assert SECRET not in str(shared)


def test_a_result_keeps_its_state_and_error_code():
    result = d.SubmitResult(state="FAILED", error_code="NO_BED", error=SECRET, idempotency_key="k")

    assert filter_result(result, Disclosure("east", ("payloads",), b"")) == d.SubmitResult(
        state="FAILED", error_code="NO_BED", error="[withheld by the site: error_messages]"
    )


def test_a_result_shows_that_it_has_dead_letters():
    result = d.SubmitResult(state="COMPLETED", has_dead_letters=True)

    assert filter_result(result, Disclosure("east", (), b"")).has_dead_letters


def test_the_admin_of_the_hub_gets_only_what_the_site_allows():
    actor = at_site(ADMIN, reads_data=False, environments=("prod-*",))

    assert actor.subject == "hub:token:admin"
    assert policy.allows(actor, "execution.cancel", Resource("prod-a", "orders"))
    assert not policy.allows(actor, "execution.cancel", Resource("lab", "orders"))
    for permission in ("payload.read", "process.apply", "user.list", "credential.set"):
        assert not policy.allows_somewhere(actor, permission)


def test_a_token_is_limited_by_its_owner_and_by_where_it_may_control_sites():
    owner = Actor(ActorKind.USER, "anna", rights=(Right(("*",), "a"), Right(("*",), "b")))
    rights = (Right(("execution.cancel",)), Right(("site.control",), "[ac]"))
    actor = at_site(Actor(ActorKind.TOKEN, "ci", rights=rights, owner=owner))

    allowed = [name for name in "abc" if policy.allows(actor, "execution.cancel", Resource(name))]

    assert allowed == ["a"]
