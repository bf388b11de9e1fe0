"""The `hubspot.upsert` operation, which creates or updates records by a unique property."""

from typing import Any, Final

from molecule import sdk
from molecule.connectors.hubspot import batches
from molecule.connectors.hubspot.client import (
    ERRORS,
    OBJECT,
    HubSpot,
    object_type,
    property_text,
)
from molecule.sdk import Config, Example, Field

_EXAMPLE: Final = {"customer_no": "C-7"}
_EXAMPLE_ENTRY: Final = {
    "position": 0,
    "input": _EXAMPLE,
    "record": {"idProperty": "customer_no", "id": "C-7", "properties": _EXAMPLE},
}


@sdk.operation(
    "hubspot.upsert",
    sdk.Spec(
        title="Create or update records",
        summary="Create or update a HubSpot record, or a list of records, by a unique property.",
        fields={
            "object": OBJECT,
            "id_property": Field.text(
                "The property that identifies a record: one with unique values. HubSpot also "
                "accepts a contact's `email`, but not for changing only some of its properties."
            ),
            "values": sdk.record_batches.VALUES,
            "partial": sdk.record_batches.PARTIAL,
        },
        connection=True,
        errors=f"{ERRORS} data: a rejected record. In a list, it becomes a dead letter instead.",
        across_failover="The batches after the last checkpoint are sent again, unchanged.",
        example=Example(
            config=(
                "{type: hubspot.upsert, connection: crm, object: contacts, "
                "id_property: customer_no}"
            ),
            given=(_EXAMPLE,),
            gives=(("upsert contacts", {"is_list": False, "entries": [_EXAMPLE_ENTRY]}),),
        ),
    ),
)
class HubSpotUpsert(sdk.Capabilities, standard=True):
    """The result is HubSpot's `{id, new, properties}` for each written record, in any order."""

    effect = sdk.Effect.IDEMPOTENT
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._object = object_type(config, "object")
        self._id_property = config.text("id_property")
        self._reader = sdk.record_batches.RecordReader(
            config, self._input, records_max=batches.RECORDS_MAX, updates=True
        )
        self.named_fields = self._reader.named_fields
        canonical = str.lower if self._id_property == "email" else str
        self.writes = sdk.record_batches.KeyedBatches(
            sdk.WriteKind.OVERWRITE, self._id_property, batches.PER_REQUEST, canonical, "properties"
        ).writes(self._object, config)

    def _input(self, record: dict[str, Any]) -> dict[str, Any]:
        properties = {name: property_text(value, name) for name, value in record.items()}
        key = self._id_property
        if not properties.get(key):
            raise sdk.data_error(f"{key}: has no value, but it identifies the record", field=key)
        return {"idProperty": key, "id": properties[key], "properties": properties}

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Build the records."""
        return self._reader.request(f"upsert {self._object}", document, context)

    async def perform(
        self, client: HubSpot, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Write the next batch."""
        path = f"/crm/objects/{client.api_version}/{self._object}/batch/upsert"
        return await batches.write_batch(client, path, request, call, traced=True)
