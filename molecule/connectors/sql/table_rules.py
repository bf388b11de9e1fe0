"""Decide what it means for a write that a trigger, rule or policy has skipped some of its rows."""

from dataclasses import replace
from typing import Final

from molecule.component.config import Config
from molecule.component.contract import Receipt
from molecule.component.spec import Field
from molecule.connectors.sql.dialects.base import row_error
from molecule.model.errors import InvalidConfig, StepError

FIELDS: Final = {
    "table_rules": Field.choice(
        "By default, a document fails if a trigger, rule or policy "
        "[skips](../connectors/sql.md#confirmed-row-counts) its row. `trust` counts the row as "
        "filtered. `strict` also fails a deletion whose trigger only marks the row.",
        ("strict", "trust"),
        required=False,
    )
}


def of(config: Config) -> str:
    """Return a step's setting, or "" for the default. Raises `InvalidConfig`."""
    rules = config.optional_text("table_rules") or ""
    if rules == "strict" and "source_version" in config and config.has("source_version"):
        raise InvalidConfig(
            "table_rules: `strict` cannot be combined with `source_version`, because the database "
            "counts a skipped row like an outdated one"
        )
    return rules


def refuses(rules: str, receipt: Receipt | None) -> bool:
    """Return whether a write with this receipt must be rolled back."""
    return rules != "trust" and receipt is not None and _unexplained(receipt) > 0


def refusal(table: str) -> StepError:
    """Return the error of a document that `refuses` applies to."""
    message = (
        f"a trigger, rule or row-level security policy of {table} has skipped the row; correct "
        "the row, or set `table_rules: trust` if that is intended"
    )
    return row_error(message, "discarded", None)


def explained(rules: str, receipt: Receipt | None) -> Receipt | None:
    """Return the receipt in which the rows that the step expects to be skipped count as such."""
    if rules != "trust" or receipt is None or not _unexplained(receipt):
        return receipt
    return replace(receipt, skipped=receipt.sent - receipt.accepted, skipped_at=())


def _unexplained(receipt: Receipt) -> int:
    return receipt.sent - receipt.accepted - receipt.skipped
