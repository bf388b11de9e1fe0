"""Compare the tables of a replicating process with what each of its write steps has written."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from functools import partial
from typing import Any

import structlog

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.connectors.sql.replication import comparison
from molecule.connectors.support.warehouses.replication import REPLICATION, ReplicatedTable
from molecule.connectors.support.warehouses.target import WriteMode
from molecule.connectors.support.warehouses.write import Write
from molecule.definition.resources.build_results import RunnableProcess
from molecule.expression.names import Names
from molecule.model import error_text
from molecule.model.document import Document
from molecule.model.errors import InvalidInput, MoleculeError
from molecule.model.naming.ids import DocumentId
from molecule.model.responses.replications import ComparedTable
from molecule.model.runtime.replicated_tables import SQL_REPLICATE, TableState
from molecule.telemetry import logs
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.process_cache import ProcessCache

_log = structlog.get_logger()


async def compare(packages: ProcessCache, order: w.TestConnection) -> AsyncIterator[ComparedTable]:
    """Yield each table's result. New clients are used, so that no execution waits for a pool."""
    opened = packages.open(order.version, order.environment)
    definition = opened.process.definition
    writes = [step for step in definition.all_steps() if isinstance(step.component, Write)]
    if not writes:
        raise InvalidInput(f"{order.process} has no step such as delta.write to compare with")
    async with AsyncExitStack() as clients:

        async def connect(connection: str | None) -> Any:
            client = await opened.new_client(connection or "")
            clients.push_async_callback(client.close)
            await client.open()
            return client

        source = await connect(definition.trigger.connection)
        for step in writes:
            target = await connect(step.connection)
            for table in map(TableState.decode, order.comparison.tables):
                try:
                    name = _target_name(opened.process, step.component, table)
                    open_target = partial(step.component.open_table, target, name)
                    result = await comparison.compare(
                        source, table, open_target, step.component.conversions
                    )
                except MoleculeError as error:
                    result = comparison.unread(table.table, error.message)
                except Exception as error:  # noqa: BLE001 - the other tables are still compared
                    _log.warning(
                        "table_not_compared", table=table.table, exc_info=logs.if_unexpected(error)
                    )
                    result = comparison.unread(table.table, error_text.describe(error))
                yield result | {"step": step.path}


def _target_name(process: RunnableProcess, write: Write, table: TableState) -> str:
    described = ReplicatedTable(table.target, WriteMode.REPLACE, tuple(table.key), table.columns)
    facts = {"name": SQL_REPLICATE, "table": table.table, REPLICATION: described.to_json()}
    names = Names(
        trigger=facts,
        execution={"process": process.definition.name},
        environment=process.environment.expression_value,
    )
    document = Document(DocumentId("0"), {}, properties={TRIGGER_PROPERTY: facts})
    return write.table_name(document, names)
