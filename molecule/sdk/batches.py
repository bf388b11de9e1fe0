"""The interface with which a component handles a list of any length, one batch at a time."""

from molecule.component.batches.contract import (
    BatchOperation,
    LongList,
    RowsOutcome,
    RowsStep,
    blame_row,
    refuse_batches,
)
from molecule.component.batches.list_step import BatchListStep, reject_rows
from molecule.component.batches.mapping import evaluate_column
from molecule.component.contract import Lineage, RowKeys
from molecule.data.lists.list_builder import ListBuilder
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows

__all__ = [
    "BatchListStep",
    "BatchOperation",
    "Column",
    "Lineage",
    "ListBuilder",
    "LongList",
    "RowKeys",
    "Rows",
    "RowsOutcome",
    "RowsStep",
    "blame_row",
    "evaluate_column",
    "refuse_batches",
    "reject_rows",
]
