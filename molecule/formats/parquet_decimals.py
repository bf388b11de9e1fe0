"""Read the decimals of a Parquet file that have more than 38 digits, which DuckDB would round."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import IO, Any, Final

import pyarrow as pa
import pyarrow.parquet as pq

from molecule.component.conversions.sql_cells import UnsupportedValue

_BATCH_ROWS: Final = 1_000


class WideDecimals:
    """Reads the columns that contain such decimals, in step with DuckDB."""

    def __init__(self, file: IO[bytes]) -> None:
        with _reading():
            self._file = pq.ParquetFile(file, pre_buffer=False)
            fields = enumerate(self._file.schema_arrow)
        self._fields = {at: field for at, field in fields if "decimal256(" in str(field.type)}
        self._rows = self._read()
        self.declared = {
            at: f"numeric({field.type.precision},{field.type.scale})"
            if pa.types.is_decimal(field.type)
            else "json"
            for at, field in self._fields.items()
        }
        """The declared type of each such column, by its position."""

    def restore(self, page: Sequence[Sequence[Any]]) -> list[Any]:
        """Return DuckDB's next rows, with the exact values in place of the rounded ones."""
        rows = list(map(list, page))
        for row in rows:
            if (exact := next(self._rows, None)) is None:
                raise UnsupportedValue("its columns have different lengths")
            for at, field in self._fields.items():
                row[at] = exact[field.name]
        return rows

    def _read(self) -> Iterator[dict[str, Any]]:
        names = [field.name for field in self._fields.values()]
        with _reading():
            for batch in self._file.iter_batches(_BATCH_ROWS, columns=names, use_threads=False):
                yield from batch.to_pylist(maps_as_pydicts="lossy")


@contextmanager
def _reading() -> Iterator[None]:
    try:
        yield
    except (pa.ArrowException, OSError, ValueError) as error:
        raise UnsupportedValue(str(error)) from None
