"""Regroup Arrow batches, and pass them to the library."""

import os
import threading
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any, Final

_SLICE_ROWS: Final = 8192
"""The library queues a fixed number of batches, whatever their size."""
_STREAMS_MAX: Final = 4
_STREAMS: Final = threading.BoundedSemaphore(_STREAMS_MAX)
# A stream blocks one of the library's threads while it waits for rows, and the scan that produces
# them needs another. By default the library starts one for each core, so merges could deadlock.
os.environ["TOKIO_WORKER_THREADS"] = str((os.process_cpu_count() or 1) + _STREAMS_MAX)


def windows(batches: Iterable[Any], size_bytes: int) -> Iterator[Any]:
    """Yield consecutive batches as Arrow tables of about `size_bytes`."""
    import pyarrow as pa

    held, held_bytes = [], 0
    for batch in filter(len, batches):
        held.append(batch)
        held_bytes += batch.nbytes
        if held_bytes >= size_bytes:
            yield pa.Table.from_batches(held)
            held, held_bytes = [], 0
    if held:
        yield pa.Table.from_batches(held)


@contextmanager
def as_reader(schema: Any, batches: Iterator[Any]) -> Iterator[Any]:
    """Offer batches as an Arrow stream, and raise their error instead of the library's copy.

    Another thread produces them, because the library's own threads cannot scan a table.
    """
    import pyarrow as pa

    with _STREAMS, ThreadPoolExecutor(1, "delta-rows") as producer:
        upcoming = producer.submit(next, batches, None)

        def read() -> Iterator[Any]:
            nonlocal upcoming
            while (batch := upcoming.result()) is not None:
                upcoming = producer.submit(next, batches, None)
                for start in range(0, len(batch), _SLICE_ROWS):
                    yield batch.slice(start, _SLICE_ROWS)

        try:
            yield pa.RecordBatchReader.from_batches(schema, read())
        except Exception:
            upcoming.result()
            raise
