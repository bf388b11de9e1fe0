"""The `sql.replicate` trigger: start the executions that keep copies of many tables current."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import TriggerContext
from molecule.connectors.sql.polling import incremental
from molecule.connectors.sql.replication.trigger.replicator import Replicator
from molecule.connectors.sql.replication.trigger.settings import Settings
from molecule.model.runtime.replicated_tables import SQL_REPLICATE


@trigger(
    SQL_REPLICATE,
    Spec(
        title="Replicate tables",
        search_terms=("replication", "offload", "lakehouse", "warehouse"),
        summary="Keep copies of many tables current. The first step must be `sql.extract`.",
        fields={
            "tables": Field.texts(
                "Patterns of table names, such as `*` or `sales.order*`. A pattern that starts "
                "with `!` leaves tables out. Patterns ignore case, and can contain `?` and "
                "`[a-z]`. One without a dot selects from the default schema."
            ),
            "method": Field.choice(
                "How to find changes after the first load: `full` loads all rows again, `cursor` "
                "reads the rows whose `cursor` has grown, and `cdc` reads the database's log.",
                ("full", "cursor", "cdc"),
            ),
            "cursor": Field.text(
                "With `method: cursor`, the column that grows with every change to a row.",
                required=False,
            ),
            "lookback": incremental.FIELDS["lookback"],
            "exclude": Field.texts(
                "Patterns of the columns to leave out, such as `customers.ssn` or `*.password`. "
                "Their form is `COLUMN`, `TABLE.COLUMN` or `SCHEMA.TABLE.COLUMN`.",
                required=False,
            ),
            "hash": Field.texts(
                "Patterns of the columns to hash with the connection's `hash_key`.", required=False
            ),
            "new_columns": Field.choice(
                "Whether to `add` the columns and tables that appear after the first start, or to "
                "`hold` them until they are approved.",
                ("add", "hold"),
                default="add",
            ),
            "shape": Field.choice(
                "What the steps see of a change: the current `rows`, as in a load, or the `events` "
                "of `sql.cdc`.",
                ("rows", "events"),
                default="rows",
            ),
            "generated_columns": Field.choice(
                "Whether `cdc` should `include` or `skip` the generated columns of PostgreSQL, "
                "which it must read from their tables.",
                ("include", "skip"),
                default="include",
            ),
            "prefix": Field.text(
                "Text before the name of each target table, such as `erp_`.", required=False
            ),
            "every": Field.duration(
                "Time between two updates of a table. Defaults to `1h` for `full`, `5m` for "
                "`cursor` and `10s` for `cdc`."
            ),
            "reload_every": Field.duration(
                "Time between the full loads of a table that `cursor` or `cdc` cannot follow, such "
                "as one without a primary key.",
                default="1h",
            ),
            "slot": Field.text(
                "Name of PostgreSQL's replication slot and publication. Defaults to "
                "`molecule_ENVIRONMENT_PROCESS`.",
                required=False,
            ),
            "timeout": Field.duration(
                "Time limit for reading the catalog, and for a log without progress.", default="5m"
            ),
        },
        connection=True,
        reads_outside=True,
        errors=(
            "A table whose execution fails is read again after a delay, while the other tables "
            "continue. The trigger is `failing` while the database is unavailable, or if a pattern "
            "in `exclude` or `hash` has never matched a column."
        ),
        across_failover=(
            "The next node continues each table after its last submitted change. No change is "
            "lost or submitted twice."
        ),
        api_category="replication",
        example=Example(
            config="""
                type: sql.replicate
                connection: warehouse
                tables: ["*"]
                method: cdc
                exclude: [customers.ssn]
            """,
        ),
    ),
)
class SqlReplicate(CoreCapabilities, standard=True):
    """Submits one work order at a time for each table."""

    mixes_tables = True
    replicates = True
    overlap_hazard = "writes the changes of a table in order"

    def __init__(self, config: Config) -> None:
        self._settings = Settings(config)
        self.data_flow = DataFlow(
            Extent.WHOLE if config.text("method") == "full" else Extent.CHANGES
        )

    async def run(self, context: TriggerContext) -> None:
        """Replicate until cancelled."""
        # Long loads can occupy the connection's whole pool.
        async with context.client.with_own_pool(2) as client:
            await Replicator(self._settings, context, client).run()
