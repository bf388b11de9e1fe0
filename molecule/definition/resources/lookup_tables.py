"""Parse a repository's lookup tables: CSV files whose first column is the row key."""

from typing import Final

from molecule.component.contract import Table
from molecule.definition.syntax.findings import Findings
from molecule.formats.layouts import CsvLayout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, UnreadableInput

_NO_LAYOUT: Final = (
    "a lookup table has no settings: save it as UTF-8, with the header on top and nothing below "
    "the rows; a first line such as sep=; names the delimiter"
)


def read_table(name: str, content: bytes, findings: Findings) -> Table | None:
    """Parse a table. If it is invalid, report every bad row and return None."""
    options = ReadOptions(
        "csv", record_bytes_max=len(content) * 2, layout=CsvLayout(footer_rows=0), is_literal=True
    )
    before = len(findings.errors)
    rows: dict[str, dict[str, str]] = {}
    try:
        for record in read([content], options):
            position = (record.line, 1)
            if isinstance(record, BadRecord):
                findings.add(position, "", *_with_hint(record.reason))
                continue
            column, key = next(iter(record.value.items()))
            if not key:
                findings.add(position, column, "the key in the first column is empty")
            elif key in rows:
                findings.add(position, column, f"duplicate key {key!r}")
            else:
                rows[key] = record.value
    except UnreadableInput as error:
        findings.add((1, 1), "", *_with_hint(str(error)))
    for warning in options.report.warnings:
        findings.warn((1, 1), "", *_with_hint(warning))
    return Table(name, options.report.columns, rows) if len(findings.errors) == before else None


def _with_hint(message: str) -> tuple[str, str]:
    """Split a reader's message into its cause and a fix that does not need a setting."""
    clauses = message.split("; ")
    cause = [clause for clause in clauses if "layout." not in clause and "`charset`" not in clause]
    return ("; ".join(cause), _NO_LAYOUT) if 0 < len(cause) < len(clauses) else (message, "")
