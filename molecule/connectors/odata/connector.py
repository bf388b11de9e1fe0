"""The `odata` connector."""

from dataclasses import replace

from molecule.component.network import Network
from molecule.component.registry import connector
from molecule.component.spec import Example, Field
from molecule.connector_base.http.api_connection import FIELDS
from molecule.connector_base.http.connector import SPEC
from molecule.connectors.odata.client import OData
from molecule.connectors.odata.sync_side import ODataSide


@connector(
    "odata",
    replace(
        SPEC,
        title="OData",
        category="applications",
        icon="building-2",
        search_terms=("sap", "dynamics", "dataverse", "erp"),
        summary="An OData v2 or v4 service, such as SAP S/4HANA or Dynamics 365.",
        fields={
            **SPEC.fields,
            **FIELDS,
            "base_url": Field.text("Service root: the URL of `$metadata` without that segment."),
            "version": Field.choice("OData version of the service.", ("v2", "v4"), default="v4"),
        },
        network=Network(urls=("base_url",), checks_addresses=True, counts_only_content=True),
        maturity="mock",
        example=Example(
            '{base_url: "https://erp.example.com/sap/opu/odata/sap/API_PRODUCT_SRV", version: v2}'
        ),
    ),
)
class ODataConnector(OData):
    """Adds the side of a sync, which is built on the client."""

    sync_side = ODataSide
