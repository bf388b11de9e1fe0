"""Run a step on one batch as a worker does, with or without its column kernel."""

import copy
from dataclasses import replace
from typing import Final

from molecule.component.batches.contract import RowsStep
from molecule.component.registry import built_in_components
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.events import StepOutcome
from molecule.engine.protocol.instructions import RunBatches
from molecule.model.document import Document
from molecule.sdk.testing.builders import make_context, make_step
from molecule.worker.spilling.batch_store import BatchStore
from molecule.worker.spilling.spill import Spill
from molecule.worker.steps import row_steps
from molecule.worker.steps.in_memory import InMemoryBatchStore, InMemoryDocuments

_A, _B = "[{id: a, type: stop}]", "[{id: b, type: stop}]"
SETTINGS: Final = {
    "decision": (f"if: qty > 4, then: {_A}, else: {_B}", f"if: paid, then: {_A}"),
    "filter": ("if: qty > 4", "if: paid", "if: country = $properties.home"),
    "map": (
        "to: {id: id, twice: qty * 2, price: price, where: $lowercase(country)}",
        "merge: true, to: {qty: qty + 1, total: price, home: $properties.home}",
        'to: \'{"n": qty, "p": paid ? price : day}\'',
        "to: price",
        "to: {n: qty, day: day}, types: {n: integer}",
    ),
    "route": (
        f"by: country, paths: {{x: {{is: [DE], steps: {_A}}}, y: {{if: qty > 4, steps: {_B}}}}}",
        f"by: country, paths: {{x: {{like: G*, steps: {_A}}}}}, default: {_B}",
    ),
    "script": (
        'code: \'return {**document, "twice": document["qty"] * 2}\'',
        "language: javascript, code: 'return {total: document.price, home: properties.home}'",
    ),
    "set": ("set: {home: country, n: qty + 1}", "set: {price: price}", "set: {home: '1'}"),
    "stop": ("what: path",),
    "validate": (
        f"rules: [{{name: known, that: id % 50 > 0}}], rejected: {_A}",
        "schema: {type: object, required: [qty]}, rules: [{name: paid, that: paid}]",
    ),
}
"""Configurations for rows like those of `order`. The benchmark measures the first of each type."""
TYPES: Final = {"price": "decimal(12,2)", "day": "date"}


def order(number: int) -> dict[str, object]:
    return {
        "id": number,
        "qty": number % 10,
        "country": ("DE", "FR", "GB")[number % 3],
        "paid": number % 4 > 0,
        "price": f"{number}.50",
        "day": f"2026-03-{number % 28 + 1:02}",
    }


def types_with_kernel() -> list[str]:
    steps = built_in_components().steps.items()
    classes = ((name, one.build) for name, one in steps if isinstance(one.build, type))
    return sorted(name for name, build in classes if issubclass(build, RowsStep))


def both_forms(type_: str, settings: str) -> tuple[StepNode, StepNode]:
    """Return the step, and a copy whose kernel declines every batch."""
    step = make_step(f"{{type: {type_}, {settings}}}")
    component = copy.copy(step.component)
    component.process_rows = lambda _rows, _context: None
    return step, replace(step, component=component)


def new_store() -> BatchStore:
    return InMemoryBatchStore(InMemoryDocuments(), Spill())


def run(step: StepNode, batch: Document, store: BatchStore) -> StepOutcome:
    return row_steps.run(RunBatches(1, step, (batch,), make_context()), store)
