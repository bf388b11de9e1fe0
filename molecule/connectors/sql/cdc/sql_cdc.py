"""The `sql.cdc` trigger: start executions for the changes in a database's log."""

import re
from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import TriggerContext
from molecule.connectors.sql.cdc.capture import CaptureSettings
from molecule.connectors.sql.cdc.session import setup_error
from molecule.connectors.sql.cdc.slot_capture import SlotCapture
from molecule.connectors.sql.cdc.sources import require_binlog_library
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.model.errors import InvalidConfig
from molecule.model.runtime.trigger_offsets import SQL_CDC

_SLOT_NAME: Final = re.compile(r"[a-z0-9_]{1,63}")


@trigger(
    SQL_CDC,
    Spec(
        title="Change data capture",
        search_terms=("cdc", "replication", "binlog"),
        summary=(
            "Capture a snapshot of PostgreSQL, MySQL or MariaDB tables, and then their changes in "
            "commit order."
        ),
        fields={
            "publication": Field.text(
                "On PostgreSQL, the publication that lists the tables to capture.", required=False
            ),
            "tables": Field.texts(
                "On MySQL and MariaDB, the tables to capture, as `table` or `database.table`. `*` "
                "matches any characters, and a leading `!` leaves tables out.",
                required=False,
            ),
            "slot": Field.text(
                "Name of the capture. A new name starts it again. On PostgreSQL, the trigger "
                "creates a replication slot of this name, which must be unique on the server."
            ),
            "adopt_slot": Field.boolean(
                "Whether to use a `pgoutput` slot of that name that was created in advance. No "
                "other client may read it.",
                default=False,
            ),
            "snapshot": Field.boolean(
                "Whether to deliver the existing rows before the first change.", default=True
            ),
            "rows_max": Field.integer(
                "Maximum number of rows or changes per execution.",
                default=1_000,
                minimum=1,
                maximum=10_000,
            ),
            "every": Field.duration(
                "How long to collect changes once all earlier ones are read.", default="1s"
            ),
            "timeout": Field.duration(
                "Time limit for one database statement, and for a stream without progress. It "
                "must be enough to decode the largest transaction.",
                default="5m",
            ),
        },
        connection=True,
        backpressure="submit",
        reads_outside=True,
        errors=(
            "The changes of a batch that the process cannot accept are stored in full as dead "
            "letters. The trigger is `failing`, and keeps retrying, while the database is "
            "unavailable or not set up for change capture, or if its slot or log was lost."
        ),
        across_failover=(
            "The next node resumes after the committed position, even within the snapshot or a "
            "transaction. No change is lost or submitted twice."
        ),
        api_category="cdc",
        example=Example(
            config="""
                type: sql.cdc
                connection: warehouse
                publication: orders
                slot: molecule_orders
            """,
        ),
    ),
)
class SqlCdc(CoreCapabilities, standard=True):
    """Reads a replication slot or a binary log on one node."""

    data_flow = DataFlow(Extent.CHANGES, is_list=True)
    mixes_tables = True
    delivers_rows_once = True
    overlap_hazard = "runs changes in commit order"

    def __init__(self, config: Config) -> None:
        self._settings = CaptureSettings(
            publication=config.optional_text("publication") or "",
            tables=config.texts("tables") if config.has("tables") else (),
            slot=config.text("slot"),
            adopts_slot=config.boolean("adopt_slot"),
            takes_snapshot=config.boolean("snapshot"),
            rows_max=config.integer("rows_max"),
            every_s=config.duration_ms("every") / 1000,
            timeout_s=config.duration_ms("timeout") / 1000,
        )
        tables = self._settings.tables
        if bool(self._settings.publication) == bool(tables):
            raise InvalidConfig(
                "publication: set either `publication` (PostgreSQL) or `tables` (MySQL, MariaDB)"
            )
        if tables and all(name.startswith("!") for name in tables):
            raise InvalidConfig('tables: only leaves tables out; add "*" to capture all others')
        if tables and self._settings.adopts_slot:
            raise InvalidConfig("adopt_slot: applies only to PostgreSQL; remove it")
        if not _SLOT_NAME.fullmatch(self._settings.slot):
            raise InvalidConfig("slot: must be 1 to 63 lower-case letters, digits or underscores")
        for name in ("every", "timeout"):
            if config.duration_ms(name) <= 0:
                raise InvalidConfig(f"{name}: must be greater than 0")

    async def run(self, context: TriggerContext) -> None:
        """Submit the snapshot and then the changes, until cancelled."""
        settings, dialect = self._settings, context.client.dialect
        if isinstance(dialect, Postgresql) and settings.publication:
            await SlotCapture(settings, context).run()
        elif isinstance(dialect, Mysql) and settings.tables:
            require_binlog_library()
            from molecule.connectors.sql.cdc._binlog.capture import BinlogCapture

            await BinlogCapture(settings, context).run()
        else:
            raise setup_error(
                "sql.cdc requires a PostgreSQL connection with `publication`, or a MySQL or "
                "MariaDB connection with `tables`; use sql.watch for other databases",
                "dialect",
            )
