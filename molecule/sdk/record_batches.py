"""The parts of a batch write, for a target that `http.BatchUpsert` does not fit."""

from molecule.connectors.support.keyed_batches import KeyedBatches
from molecule.connectors.support.record_batches import (
    VALUES,
    Entry,
    RecordReader,
    batch_reply,
    failure,
    next_batch,
    split_invalid,
)

__all__ = [
    "VALUES",
    "Entry",
    "KeyedBatches",
    "RecordReader",
    "batch_reply",
    "failure",
    "next_batch",
    "split_invalid",
]
