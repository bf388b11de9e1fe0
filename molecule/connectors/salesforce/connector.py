"""The `salesforce` connector."""

from molecule.connectors.salesforce.client import FIELDS, Salesforce
from molecule.connectors.salesforce.sync_side import SalesforceSide
from molecule.sdk import Example, Network, connector
from molecule.sdk.http import JsonApi


@connector(
    "salesforce",
    JsonApi.spec(
        title="Salesforce",
        category="applications",
        icon="building-2",
        search_terms=("crm", "sfdc"),
        summary="A Salesforce org.",
        fields=FIELDS,
        is_shared=True,
        network=Network(urls=("base_url",), counts_only_content=True),
        maturity="mock",
        example=Example(
            config='{base_url: "https://example.my.salesforce.com", credential: "env:SALESFORCE", '
            "auth: {type: oauth2.client_credentials, client: CONSUMER_KEY}}"
        ),
    ),
)
class SalesforceConnector(Salesforce):
    """Adds the side of a sync, which is built on the client."""

    sync_side = SalesforceSide
