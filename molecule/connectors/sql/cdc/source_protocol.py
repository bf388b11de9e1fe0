"""The interface through which triggers read the changes of any database."""

from collections.abc import AsyncGenerator, Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol

from molecule.connectors.sql.cdc.position import Batch, Position
from molecule.model.errors import StepError


def is_position_lost(error: StepError) -> bool:
    """Return whether an error means that the position can never be read again.

    A recreated publication shares its code with mistakes in the setup, so a fact marks it.
    """
    return error.error_code in ("slot_lost", "log_lost") or "position_lost" in error.facts


class CascadedRows(NamedTuple):
    """The rows of a table that a foreign key may have changed without an entry in the log."""

    table: str
    column: str = ""
    """The integer column of the foreign key in lower case, or "" if any row may have changed."""
    values: Collection[int | None] = ()
    """The values that the rows had before and have after the change."""


@dataclass(frozen=True, slots=True)
class SourceSettings:
    """The tables to read, and the limits for reading them."""

    rows_max: int
    timeout_s: float
    slot: str = ""
    publication: str = ""
    """Chooses the tables on PostgreSQL."""
    yields_runs: bool = False
    """Whether PostgreSQL's changes stay undecoded."""
    includes: Callable[[str], bool] = lambda _table: True
    """Chooses the tables on MySQL and MariaDB, by `database.table`."""
    on_gap: Callable[[str, str], None] | None = None
    """Receives a table and the reason why the log may lack some of its changes.

    The call precedes the batch that passes the gap. By default, the gap is a warning.
    """
    on_cascade: Callable[[CascadedRows], None] | None = None
    """Receives the effects of foreign keys, which are otherwise gaps."""


class ChangeSource(Protocol):
    """Reads changes in commit order, as the documents of `sql.cdc`. Raises `StepError`."""

    is_caught_up: bool
    """Whether the last `read` reached the end of the log."""

    async def start(self, now_ms: int) -> Position:
        """Check the setup and return a first position. Later queries see all changes before it."""

    def restore(self, stored: Mapping[str, Any]) -> Position:
        """Return the position that `dataclasses.asdict` turned into `stored`."""

    async def open(self, position: Position) -> None:
        """Prepare to read after a position. At a batch's `plan`, that batch is read again."""

    def read(self, now_ms: int) -> AsyncGenerator[Batch]:
        """Yield the next batches, up to the current end of the log. A batch may be empty.

        A caller that stops early must close the source and open it again.
        """

    def confirm(self, committed: Position) -> None:
        """Let the database discard its log before a position that the cluster has committed."""

    async def end_lsn(self) -> int:
        """Return the current end of the log."""

    async def writers(self, table_oid: int, lsn: int) -> set[str]:
        """Return the invisible transactions that may have changed a table before `lsn`."""

    async def close(self) -> None:
        """Disconnect. The source can be opened again."""
