"""The interface with which a component handles a list of any length, one batch at a time."""

from molecule.component.batches.contract import (
    BatchOperation,
    LongList,
    RowsOutcome,
    RowsStep,
    blame_row,
    refuse_batches,
)
from molecule.component.batches.list_builder import ListBuilder
from molecule.component.batches.list_step import BatchListStep, reject_rows
from molecule.component.batches.mapping import evaluate_column
from molecule.component.contract import RowKeys
from molecule.model.encoding.columns import Column
from molecule.model.encoding.row_batches import Rows

__all__ = [
    "BatchListStep",
    "BatchOperation",
    "Column",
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
