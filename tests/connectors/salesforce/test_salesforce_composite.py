"""`salesforce.composite` writes related records."""

import pytest

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.sdk.testing import run_operation

ATOMIC = "{type: salesforce.composite, connection: c}"
PARTIAL = "{type: salesforce.composite, connection: c, all_or_none: false}"
ACCOUNT = {
    "name": "account",
    "action": "upsert",
    "object": "Account",
    "external_id": "No__c",
    "values": {"No__c": "../a b", "Name": "Acme"},
}


def contact(**values):
    links = {"AccountId": "account"}
    return {"name": "c", "action": "create", "object": "Contact", "values": values, "links": links}


async def test_links(crm):
    (ids,) = (await run_operation(crm.client, ATOMIC, [ACCOUNT, contact(LastName="L")])).values
    assert crm.org.tables["Contact"][ids["c"]]["AccountId"] == ids["account"]
    assert crm.org.writes_by("Account", "No__c") == {"../a b": 1}


async def test_rollback_names_the_cause(crm):
    with pytest.raises(StepError, match=r"^c: REQUIRED_FIELD_MISSING") as raised:
        await run_operation(crm.client, ATOMIC, [ACCOUNT, contact()])
    assert (raised.value.error_class, crm.org.tables) == (ErrorClass.DATA, {})


async def test_failed_write_can_be_redriven(crm):
    reply = await run_operation(crm.client, PARTIAL, [ACCOUNT, contact()])
    (failed,) = reply.failed_records
    crm.org.required.clear()
    await run_operation(crm.client, PARTIAL, failed.value)
    assert crm.org.writes_by("Contact", "AccountId") == {reply.values[0]["account"]: 1}


@pytest.mark.parametrize(
    "writes",
    [[], [contact()], [ACCOUNT, ACCOUNT], [ACCOUNT, contact(LastName="@{account.id}")], ["text"]],
)
async def test_invalid_writes_are_not_sent(crm, writes):
    with pytest.raises(StepError) as raised:
        await run_operation(crm.client, ATOMIC, writes)
    assert (raised.value.error_class, crm.api_used) == (ErrorClass.DATA, 0)
