"""Write and read the tables of an analytics platform, given a small `TableTarget`."""

from molecule.connector_base.support.warehouses.read import Read, read_batches, to_rows
from molecule.connector_base.support.warehouses.replication import REPLICATION, ReplicatedTable
from molecule.connector_base.support.warehouses.target import (
    DELETED,
    GENERATED,
    HAS_DEFAULT,
    RESETTABLE,
    SQL_TYPE,
    TableTarget,
    TypeTable,
    Warehouse,
    WriteMode,
    WritePlan,
    omitted_flag,
)
from molecule.connector_base.support.warehouses.write import Write
from molecule.model.types.field_types import Family

__all__ = [
    "DELETED",
    "GENERATED",
    "HAS_DEFAULT",
    "REPLICATION",
    "RESETTABLE",
    "SQL_TYPE",
    "Family",
    "Read",
    "ReplicatedTable",
    "TableTarget",
    "TypeTable",
    "Warehouse",
    "Write",
    "WriteMode",
    "WritePlan",
    "omitted_flag",
    "read_batches",
    "to_rows",
]
EXPERIMENTAL = ("RESETTABLE",)
