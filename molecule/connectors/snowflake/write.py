"""The `snowflake.write` operation."""

from molecule import sdk
from molecule.sdk import warehouses


@sdk.operation(
    "snowflake.write",
    warehouses.Write.spec(
        "Append to, replace or merge into a Snowflake table with one staged load.",
        example=warehouses.Write.example("snowflake.write"),
        title="Write a Snowflake table",
        fields={
            "partition_by": sdk.Field.texts(
                "Clustering key of a new table. Snowflake charges for clustering, so use it "
                "only for very large tables.",
                required=False,
            ),
        },
    ),
)
class SnowflakeWrite(warehouses.Write, standard=True):
    """Writes all documents of a step with one transaction for each table."""
