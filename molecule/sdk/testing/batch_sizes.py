"""Check that a component gives the same result however its list is divided into batches."""

import asyncio
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any, Final

from molecule.component.contract import StepContext
from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import OnError, StepNode
from molecule.definition.resources.build_results import Environment, ProcessStamper, RunnableProcess
from molecule.model.naming.ids import VersionId
from molecule.rehearsal.case_files import Case
from molecule.rehearsal.simulated_execution import SimulatedExecution
from molecule.rehearsal.simulation_dependencies import for_test_case
from molecule.sdk.testing.assertions import require
from molecule.sdk.testing.builders import make_context, parse_definition, steps_yaml

_SIZES: Final = (1, 2, 7)


def check_batch_sizes(
    config: str,
    values: Sequence[Any],
    registry: Registry | None = None,
    tables: Mapping[str, str] | None = None,
) -> None:
    """Check that batches of 1, 2 and 7 of these values give the same result as single documents.

    A step runs in the real engine, and its documents and rejected rows are compared. For a batch
    write, `prepare_rows` is compared with `prepare`, and nothing is sent.
    """
    definition = parse_definition(steps_yaml(config), registry, {})
    step, context = definition.steps[0], make_context(tables=tables)
    if step.kind == "operation":
        _check_write(step, values, context)
        return
    definition = replace(definition, steps=(replace(step, on_error=OnError.DEAD_LETTER),))
    environment, version = Environment("test"), VersionId("test")
    stamper = ProcessStamper(definition.options, environment, definition.name, version, Limits())
    process = RunnableProcess(definition, version, environment, {}, context.tables, stamper)
    # The caller's thread may already be running an event loop.
    with ThreadPoolExecutor(1) as thread:
        thread.submit(asyncio.run, _check_step(process, values)).result()


async def _check_step(process: RunnableProcess, values: Sequence[Any]) -> None:
    expected = await _outcome(process, values, None)
    for size in _SIZES:
        for aspect, actual in (await _outcome(process, values, size)).items():
            require(
                actual == expected[aspect],
                f"in batches of {size}, the {aspect} are {actual!r}, but without batches they are "
                f"{expected[aspect]!r}",
            )


async def _outcome(
    process: RunnableProcess, values: Sequence[Any], size: int | None
) -> dict[str, Any]:
    case = Case(process.definition.name, "batches", "", 0, tuple(values), None, 0, {})
    world = for_test_case(case, process.environment.name, {})
    result = await SimulatedExecution(process, case, Limits(), world=world, batch_rows=size).run()
    return {
        "errors": [result.failure.code] if result.failure else [],
        "rejected rows": {
            one.document.id: (one.document.value, one.failure.code) for one in result.dead_letters
        },
        "values": result.documents,
        "document ids": [document.id for document in result.outputs],
        "properties": [document.properties for document in result.outputs],
    }


def _check_write(step: StepNode, values: Sequence[Any], context: StepContext) -> None:
    operation, all_rows = step.component, Rows.of_values(list(values))
    require(step.capabilities.writes_batches, f"{step.type} does not write batches")
    for size in _SIZES:
        for start in range(0, len(values), size):
            documents = all_rows.slice(start, start + size).documents()
            prepared = operation.prepare_rows(Rows.of_documents(documents), context)
            if prepared is None:
                continue
            bodies = [operation.prepare(document, context).body for document in documents]
            require(
                prepared.values() == bodies,
                f"`prepare_rows` gives {prepared.values()!r}, but `prepare` gives {bodies!r}",
            )
