"""An org's read-only mode is an outage, and a step can skip its assignment rules."""

import pytest

from molecule.model.effect import Blame, ErrorClass
from molecule.sdk import testing
from tests.connectors.salesforce.test_salesforce import UPSERT, failure, write
from tests.fakes.salesforce_org import MAINTENANCE

ACCOUNTS = [{"No__c": f"n{number}", "Name": "Acme"} for number in range(3)]
CREATES = [
    {"name": one["No__c"], "action": "create", "object": "Account", "values": one}
    for one in ACCOUNTS
]
COMPOSITE = "{type: salesforce.composite, connection: c, %s}"
BULK = "{type: salesforce.bulk, connection: c, object: Account, external_id: No__c, every: 1ms}"


@pytest.mark.parametrize("status", [None, 400, 500, 503])
@pytest.mark.parametrize(
    ("config", "value"),
    [
        (UPSERT, ACCOUNTS[0]),
        (UPSERT, ACCOUNTS),
        (write("create"), ACCOUNTS),
        (COMPOSITE % "all_or_none: true", CREATES),
        (COMPOSITE % "all_or_none: false", CREATES),
    ],
)
async def test_read_only_mode_is_an_outage_in_each_form(crm, status, config, value):
    crm.org.writes_left, crm.maintenance_status = 0, status
    error = await failure(crm.client, config, value)
    assert (error.error_class, error.blame) == (ErrorClass.TRANSIENT_DEFINITE, Blame.TARGET)
    assert (error.error_code, crm.org.records("Account")) == (MAINTENANCE, [])


async def test_an_upsert_that_maintenance_interrupts_waits_with_its_other_records(crm):
    crm.org.writes_left = 1
    assert (await failure(crm.client, UPSERT, ACCOUNTS)).blame is Blame.TARGET


async def test_a_create_that_maintenance_interrupts_is_not_reported_as_undone(crm):
    crm.org.writes_left = 1
    reply = await testing.run_operation(crm.client, write("create"), ACCOUNTS)
    assert [one.value for one in reply.failed_records] == ACCOUNTS[1:]


@pytest.mark.parametrize("rows_before_failure", [None, 0, 2])
async def test_a_bulk_job_continues_with_the_records_that_maintenance_kept_out(
    crm, rows_before_failure
):
    crm.rows_before_failure, crm.failure_reason = rows_before_failure, f"{MAINTENANCE}: later"
    crm.org.writes_left = 1

    def end_maintenance(_):
        if len(crm.jobs) > 1:
            crm.org.writes_left = crm.rows_before_failure = None

    crm.after_request = end_maintenance
    reply = await testing.run_operation(crm.client, BULK, [*ACCOUNTS, {"No__c": "nameless"}])
    assert crm.org.writes_by("Account", "No__c") == {"n0": 1, "n1": 1, "n2": 1}
    assert (reply.values[0]["written"], reply.values[0]["failed"]) == (3, 1)
    assert [one.code for one in reply.failed_records] == ["REQUIRED_FIELD_MISSING"]


@pytest.mark.parametrize(
    ("rules", "owner"),
    [("", "ann"), ("assignment_rules: apply", "queue"), ("assignment_rules: skip", "ann")],
)
@pytest.mark.parametrize("is_composite", [False, True])
async def test_an_update_can_keep_the_owner_of_a_lead(crm, rules, owner, is_composite):
    crm.org.assigned_owners["Lead"] = "queue"
    value = {"Id": crm.org.put("Lead", {"OwnerId": "ann"}), "Phone": "1"}
    config = f"{{type: salesforce.update, connection: c, object: Lead, {rules}}}"
    if is_composite:
        config = COMPOSITE % rules
        value = [{"name": "lead", "action": "update", "object": "Lead", "values": value}]
    await testing.run_operation(crm.client, config, value)
    assert [(one["Phone"], one["OwnerId"]) for one in crm.org.records("Lead")] == [("1", owner)]
