"""A site accepts what the declarations say, and by default no more than the listed requests."""

import pytest

from molecule.hybrid.relay import allow_list
from molecule.model.errors import Forbidden
from molecule.model.operations.catalog import all_operations, relayed_operations
from molecule.model.operations.dead_letters import BulkFilter, BulkOptions
from molecule.model.operations.declaration.base import ActionOperation, ReadOperation
from molecule.model.operations.declaration.placement import Relayed

# These record a release. Never add to them: give the new operation or parameter an opt-in.
RELEASED_OPERATIONS = """
    activity alert alert_acknowledge alerts approval approvals balance balances begin_bulk bulk
    bulk_items bulks cancel cluster connection connections deadletter deadletters discard
    documents environment environments execution executions failed_step failures
    in_doubt_request items network node nodes pause pause_trigger postmortem postmortems process
    processes progress queues records redrive rejected_rows release repeats replay replication
    resolve resume resume_execution resume_trigger retry_edited steer steps stop_bulk timeline
    trigger triggers why
"""
RELEASED_PARAMETERS = """
    action all answer answers cancel cursor dismiss effect environment error_class error_code
    execution filter from from_environment id include_superseded
    lever limit max options overwrite part_of plan process promotion q rate
    reason repeat retry_of search show since skip sort state step superseded until version
    window window_ms
"""
NARROWING_PARAMETERS = {"environments"}
"""These are newer, but select only a part of what the released request selects without them."""
RELEASED_OPT_INS = {
    "key": "business_keys",
    "track.": "business_keys",
    "error": "error_messages",
    "document": "payloads",
    "documents": "payloads",
}
SHARED = ("business_keys", "error_messages", "logs", "payloads")
VALUES = {
    "lever": "pause",
    "filter": {},
    "options": {},
    "answers": [{"effect": "e", "answer": "done", "occurrence": "1"}],
}


def refusal(operation, parameters, shared=(), allowed=(), **options):
    try:
        allow_list.check_request(operation, parameters, shared=shared, allowed=allowed, **options)
    except Forbidden as error:
        return error.message
    return ""


def requests(operation):
    """Yield each declared parameter's name with a request that uses it."""
    if isinstance(operation, ActionOperation):
        names = list(operation.arguments.__annotations__)
    else:
        names = [parameter.name for parameter in operation.query]
    for name in (*names, "undeclared"):
        yield name, {name.replace(".", ".order"): VALUES.get(name, "x")}
    for group, model in (("filter", BulkFilter), ("options", BulkOptions)):
        if group in names:
            yield from ((name, {group: {name: "x"}}) for name in (*model.__annotations__, "other"))


def test_without_opt_ins_a_site_accepts_exactly_the_released_operations():
    accepted = [each for each in all_operations() if not refusal(each, {}, SHARED)]
    assert sorted(each.name for each in accepted) == RELEASED_OPERATIONS.split()
    assert set(allow_list.permissions(())) == {each.permission for each in accepted}
    assert all(refusal(each, {}, SHARED, has_files=True) for each in accepted)


@pytest.mark.parametrize("shared", [(), *((kind,) for kind in SHARED), SHARED])
def test_without_opt_ins_a_site_accepts_exactly_the_released_parameters(shared):
    expected = set(RELEASED_PARAMETERS.split()) | NARROWING_PARAMETERS
    expected |= {name for name, kind in RELEASED_OPT_INS.items() if kind in shared}
    declared = set()
    for operation in map(allow_list.lookup, RELEASED_OPERATIONS.split()):
        for name, request in requests(operation):
            is_accepted = not refusal(operation, request, shared)
            assert is_accepted == (name in expected), (operation.name, name)
            declared.add(name)
    assert expected <= declared


@pytest.mark.parametrize(
    ("name", "parameters", "setting", "entry"),
    [
        ("syncs", {}, "allow", "operate"),
        ("erase", {}, "allow", "erase"),
        ("steer", {"lever": "trip"}, "allow", "operate"),
        ("executions", {"track.patient": "7"}, "share", "business_keys"),
        ("begin_bulk", {"filter": {"error": "jones"}}, "share", "error_messages"),
        ("redrive", {"document": None}, "share", "payloads"),
    ],
)
def test_a_refusal_names_the_setting_that_allows_the_request(name, parameters, setting, entry):
    operation = allow_list.lookup(name)
    assert f"`{entry}` in the site's setting `site.{setting}`" in refusal(operation, parameters)
    assert not refusal(operation, parameters, (entry,), (entry,))


def test_a_group_of_the_wrong_type_is_refused():
    assert "cannot be relayed" in refusal(
        allow_list.lookup("begin_bulk"), {"filter": [["key", "k"]]}
    )


def test_a_relayed_operation_needs_a_response_model():
    with pytest.raises(TypeError, match="response model"):
        ReadOperation("x", permission="x", runs=Relayed(follows_environment=False, opt_in="design"))


def test_the_name_of_a_relayed_operation_is_unique_among_reads_and_actions():
    names = [each.name for each in all_operations() if each.name in relayed_operations()]
    assert sorted(names) == list(relayed_operations())
