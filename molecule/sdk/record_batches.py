"""The parts of a batch write, for a target that `http.BatchUpsert` does not fit."""

from molecule.connector_base.support.keyed_batches import KeyedBatches
from molecule.connector_base.support.record_batches import (
    PARTIAL,
    VALUES,
    Entry,
    RecordReader,
    batch_reply,
    failure,
    next_batch,
    split_invalid,
)

__all__ = [
    "PARTIAL",
    "VALUES",
    "Entry",
    "KeyedBatches",
    "RecordReader",
    "batch_reply",
    "failure",
    "next_batch",
    "split_invalid",
]
EXPERIMENTAL = ("PARTIAL",)
