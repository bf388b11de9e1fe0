"""An independent client, simple-salesforce, works with the fake Salesforce."""

import csv
import io

import pytest
import requests
import simple_salesforce
from simple_salesforce import bulk2, exceptions

from tests.fakes import salesforce


class PlainHttp(requests.adapters.HTTPAdapter):
    """The client builds only https:// URLs, and the fake has no certificate."""

    def send(self, request, **options):
        request.url = request.url.replace("https://", "http://", 1)
        return super().send(request, **options)


@pytest.fixture
def fake():
    with salesforce.running_in_thread() as fake, requests.Session() as session:
        session.trust_env = False
        session.mount("https://", PlainHttp())
        fake.sessions.add("session")
        fake.client = simple_salesforce.Salesforce(
            instance_url=fake.url, session_id="session", session=session
        )
        yield fake


def test_records_and_queries(fake):
    client, fake.page_size = fake.client, 2
    id_ = client.Account.create({"Name": "a"})["id"]
    assert client.Account.update(id_, {"Name": "O'Hare\n\\"}) == 204
    statuses = [client.Account.upsert(f"No__c/{n}", {"Name": "b"}) for n in "121"]
    assert statuses == [201, 201, 200]
    assert len(client.query_all("SELECT Id FROM Account")["records"]) == 3
    query = simple_salesforce.format_soql("SELECT Id FROM Account WHERE Name = {}", "O'Hare\n\\")
    assert client.query(query)["records"][0]["Id"] == id_
    assert client.Account.delete(id_) == 204
    assert client.query("SELECT Id FROM Account", include_deleted=True)["totalSize"] == 3
    assert client.Account.describe()["name"] == client.describe()["sobjects"][0]["name"]
    assert client.api_usage["api-usage"] == (fake.api_used, fake.api_allowed)


def test_errors(fake):
    with pytest.raises(exceptions.SalesforceMalformedRequest, match="REQUIRED_FIELD_MISSING"):
        fake.client.Account.create({"Phone": "1"})
    fake.api_allowed = 0
    with pytest.raises(exceptions.SalesforceRefusedRequest, match="REQUEST_LIMIT_EXCEEDED"):
        fake.client.describe()
    fake.sessions.clear()
    with pytest.raises(exceptions.SalesforceExpiredSession):
        fake.client.describe()


def test_bulk_job(fake, monkeypatch):
    monkeypatch.setattr(bulk2, "sleep", lambda _: None)
    accounts = fake.client.bulk2.Account
    records = [{"No__c": "1", "Name": "a"}, {"No__c": "2", "Name": ""}]
    (result,) = accounts.upsert(records=records, external_id_field="No__c")
    assert (result["numberRecordsProcessed"], result["numberRecordsFailed"]) == (2, 1)
    (failed,) = csv.DictReader(io.StringIO(accounts.get_failed_records(result["job_id"])))
    assert failed["No__c"] == "2"
    assert fake.org.writes_by("Account", "No__c") == {"1": 1}
