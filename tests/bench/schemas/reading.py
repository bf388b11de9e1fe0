"""Compare the CPU time of reading a file with a schema and without one."""

import json
import math
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final

from molecule.component.contract import CallContext, Request
from molecule.data.lists.list_builder import ListBuilder
from molecule.data.rows import row_batches
from molecule.formats.records import Record
from molecule.formats.resumable_reading import Mark, ResumableRecords
from molecule.sdk.testing import make_client
from tests.bench.bench_cluster import Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.schemas.inputs import ORDER, SALE, json_schema, orders_file, sales_file
from tests.components.builders import a_context, a_document
from tests.fakes.schema_files import component_with

_REPEATS: Final = 5


async def _read(step: Any, file: Path) -> int:
    def store(rows: row_batches.Rows) -> Any:
        row_batches.encode(rows)
        return SimpleNamespace(row_bytes=rows.size_bytes // len(rows))

    client, builder = make_client("file", f"{{root: '{file.parent}'}}"), ListBuilder(store)
    call = CallContext("key", 600, math.inf, lambda: None, list_builder=builder)
    await step.perform(client, Request("read", {"path": file.name}), call)
    return builder.count


async def _split(step: Any, file: Path) -> int:
    return len(step.process(a_document(file.read_bytes()), a_context()))


async def _stream(step: Any, file: Path) -> int:
    """Only parse the records one by one, as a watch and the `split` of a large file do."""
    records = ResumableRecords(lambda _: iter([file.read_bytes()]), step.declared(), Mark())
    return sum(isinstance(record, Record) for record in records)


@dataclass(frozen=True)
class _Case:
    name: str
    format: str
    count: int
    run: Callable[[Any, Path], Awaitable[int]] = _read
    schema: Any = "item"
    is_nested: bool = False

    def step(self, *, has_schema: bool) -> Any:
        type_, own = ("file.read", "path: a") if self.run is _read else ("split", "max: 100000")
        if has_schema:
            own += f", schema: {json.dumps(self.schema)}"
        elif self.format == "xml":
            own += f", layout: {{record: {'orders/order' if self.is_nested else 'sales/sale'}}}"
        schema = ORDER if self.is_nested else SALE
        return component_with(type_, f"format: {self.format}, {own}", schema)


_JSON_SCHEMAS: Final = {
    "": json_schema(),
    " that has a pattern": json_schema(sku={"type": "string", "pattern": "^[0-9]{6}$"}),
    " that omits empty cells": json_schema(note={"type": "string"}),
    " that relates fields": json_schema() | {"dependentRequired": {"price": ["quantity"]}},
}
_CASES: Final = (
    _Case("reading csv with a schema", "csv", 400_000),
    *(
        _Case(f"reading {one} with a schema", one, 50_000)
        for one in ("json_lines", "xml", "parquet")
    ),
    _Case("reading excel with a schema", "excel", 1_500),
    _Case("reading nested xml with a schema", "xml", 2_000, is_nested=True),
    _Case("reading x12 with a schema", "x12", 500, _stream, "x12-850", is_nested=True),
    *(
        _Case(f"reading csv with a JSON Schema{kind}", "csv", 100_000, schema=schema)
        for kind, schema in _JSON_SCHEMAS.items()
    ),
    *(
        _Case(f"{verb} {format_} with a schema", format_, 10_000, run)
        for verb, run in (("splitting", _split), ("streaming", _stream))
        for format_ in ("csv", "json_lines")
    ),
)
GOALS: Final = {
    case.name: Goal("schemas", f"{case.name}, in CPU time without", "%", 120) for case in _CASES
}


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Read each case's file in both ways, alternately."""
    folder.mkdir(parents=True, exist_ok=True)
    file, cached_sales = folder / "input", cache(sales_file)
    for case in _CASES:
        count = case.count // 4 if scale.is_quick else case.count
        file.write_bytes((orders_file if case.is_nested else cached_sales)(case.format, count))
        best_s = dict.fromkeys((True, False), math.inf)
        for has_schema in [*best_s] * _REPEATS:
            step = case.step(has_schema=has_schema)
            started = time.process_time()
            read = await case.run(step, file)
            best_s[has_schema] = min(best_s[has_schema], time.process_time() - started)
            if read != count:
                raise Disturbed(f"{case.name}: {read} of {count} records were read")
        figures.note(GOALS[case.name], 100 * best_s[True] / best_s[False])
