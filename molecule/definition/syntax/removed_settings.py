"""The settings that release 0.9.0 removed, each with its upgrade step.

A deployment refuses them. A stored version may still have one, and then opens without it.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from molecule.component.spec import Field
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode

FIELDS: Final = {
    "detect_refresh": "set `write_kind: clear` on the statement that empties the table",
    "if_error_detected": "set `detect_errors: false` if later steps handle the errors",
    "if_grown": "expect only the new records of a grown file to run, unless a step needs them all",
    "if_limited": "remove `LIMIT` and similar clauses from a statement with a `cursor`",
    "if_subject_encrypted": "publish only to subjects that do not require encryption",
    "if_unreadable": "correct the unreadable rows of a file that replaces a table",
    "invalid_characters": "set `characters: any` on the connection if the partner accepts them",
    "keep_order": "add a second `sort` after the block if later steps need another order",
    "keep_types": (
        "declare with `types` in a `map` each decimal or time that a script has renamed or an "
        "expression has computed; write `$string(...)` where a variable or key table must still "
        "give base64 text"
    ),
    "leftover_files": "list the files that the target may leave in `scratch_files`",
    "mapped_binary": "copy the field with `$string(...)` if the step must read its base64 text",
    "outdated_writes": "expect a retry to leave out a row that a later one replaces",
    "pool_scope": "raise the connection's `pool` if calls wait for it",
    "protect": (
        "set `effect: idempotent` on a step whose target ignores duplicates, or `effect: pure` on "
        "a request that only reads"
    ),
    "repeated_keys": "let the connection's user create the table `molecule_effects`",
    "row_lists": "set `intents_per_commit: 1` if each document needs its own transaction",
    "text_formulas": 'expect a field such as ="00123" to be read as 00123',
    "time_offsets": (
        "pass a time without its offset if a PostgreSQL `timestamp` must keep the local time "
        "instead of UTC"
    ),
    "types": (
        "set `columns: {NAME: text}` for a column that the statement must read as text; cast a "
        "decimal result to `DOUBLE` if it must stay a JSON number"
    ),
    "version_from": "set `version` on the step if `GS08` must differ from the message's guide",
    "whole_numbers": "give the step a `schema` if the target must have integer columns",
    "xml_declaration": (
        "read the input as bytes if the result must cover an XML declaration that is wrong"
    ),
}
"""What to do for each field after deleting it."""

_VALUES: Final = {
    "ambiguous_dates": ("warn", "write `allow` to let the database choose the order, or `fail`"),
    "if_duplicate": ("warn", "write `skip`"),
    "missing_fields": ("warn", "delete the line, and list optional fields in `optional_fields`"),
    "return_status": ("warn", "write `output` if the status is a count or an ID, or else `fail`"),
    "rounding": ("warn", "write `allow`"),
    "shape": (
        "auto",
        (
            "write `shape: events` if the steps read change events, and otherwise delete the line; "
            "replace an `sql.upsert` of captured changes with `sql.write`"
        ),
    ),
    "table_rules": (
        "check",
        "delete the line, or write `trust` if the table skips rows on purpose",
    ),
}
"""The removed value of each field that stays, with its upgrade step."""

WARNING_CODES: Final = {
    **dict.fromkeys(
        (
            *("constant_key", "unstable_key", "unstable_version", "unset_variable"),
            *("literal_expression", "misread_expression", "misread_number", "misread_yaml"),
            *("schema_mismatch", "wrong_partner"),
        ),
        "delete the code, and make the change that `molecule process lint` then asks for",
    ),
    "dropped_duplicate": "delete the code, because a repair of the first run delivers the record",
    "repeated_request": "delete the code, and set `effect: idempotent` on the step",
    "grown_file": "delete the code, because the earlier records of a grown file no longer run",
    "ignored_decision": (
        "delete the code, and set `on_reject: continue` on the approval if rejected documents "
        "must still be sent"
    ),
    "ignored_idempotency_key": (
        "delete the code, and also the header if different requests can share its value"
    ),
    "ignored_output": "delete the code, and set `output: keep` where a result is not needed",
    "ignored_transaction": (
        "delete the code, and replace the steps for BEGIN and COMMIT with a `transaction` block"
    ),
    "incomplete_list": (
        "delete the code, and read with `http.paginate` and `more: false` or `total: false` if a "
        "part of the list is enough"
    ),
    "malformed_output": (
        "delete the code, and set `format: json` if a string must be written in quotes, or "
        "`layout.widths` for a fixed-width file"
    ),
    "misread_date": "delete the code, because `$toMillis` now fails for a date that does not fit",
    "missing_effect_key": "write `missing_once_per`",
    "repeated_append": "write `missing_once_per`",
    "lost_sort_order": "delete the code, because a sorted list now stays sorted after a block",
    "skipped_not_found": "delete the code, because a read that finds nothing now leads to the 404",
    "varying_result": "delete the code, and set `rows` on each query that has `into`",
    "multiplied_rows": (
        "delete the code, and put the read in a `foreach` if it must still run for each document"
    ),
    "omitted_column": "delete the code, because a file now has a column for each mapped field",
    "overwritten_file": "delete the code, and set `on_same_path: overwrite` on the step",
    "partial_record": "delete the code, because a record is now set aside with its failed part",
    "partial_refusal": (
        "delete the code, and set `atomic: true` if the API refuses a request only as a whole"
    ),
    "partial_replacement": (
        "delete the code, and set `if_incomplete: replace` on the write if a part of a list may "
        "replace its target"
    ),
    "returned_file": "delete the code, and set `if_same_name: newest` on the trigger",
    "shared_catch": "delete the code, and set `each: false` if the `try` must catch all or nothing",
    "shared_session": "delete the code, because runs that rely on a session now take turns",
    "unchecked_procedure": (
        "delete the code, and set `return_status: output` if the status is a count or an ID"
    ),
    "unchecked_response": (
        'delete the code, and set `error_if: "false"` if a response with `ok: false` is no error'
    ),
    "skipped_replacement": (
        "delete the code, and set `if_empty: keep` if a parent or a table without rows must keep "
        "its old ones"
    ),
    "uncleared_field": (
        "delete the code, and set `partial: true` on the mapping if an update must leave a field "
        "alone whose key the input lacks"
    ),
    "unfinished_writes": "delete the code, because a sync now fails if one of its writes has",
    "value_not_stored": (
        "delete the code, and set `check_values: false` if the application may change a value"
    ),
    "undeclared_delete": "delete the code, and set `write_kind` on the statement",
}
"""The upgrade step for each removed code of `accept_warnings`."""


def is_removed(node: YamlNode, name: str) -> bool:
    """Return whether a map's unknown field is a removed setting."""
    is_transform = "type" in node.items and node.items["type"].text == "sql.transform"
    return name in FIELDS and (name != "types" or is_transform)


def refuse_field(findings: Findings, position: tuple[int, int], where: str, name: str) -> None:
    """Record the admission error for one of `FIELDS`."""
    findings.refuse(position, where, f"{name} was removed", f"delete the line, and {FIELDS[name]}")


def without_removed_values(
    node: YamlNode, fields: Mapping[str, Field], where: str, findings: Findings
) -> YamlNode:
    """Return a step or trigger without its removed values, and record their admission errors."""
    if (layout := node.items.get("layout")) and (item := layout.items.get("text_formulas")):
        refuse_field(findings, (item.line, item.column), f"{where}.layout", "text_formulas")
        kept = {name: one for name, one in layout.items.items() if one is not item}
        node = replace(node, items={**node.items, "layout": replace(layout, items=kept)})
    for name in sorted(_VALUES.keys() & node.items.keys() & fields.keys()):
        item, (value, step) = node.items[name], _VALUES[name]
        if item.text == value and value not in fields[name].choices:
            what = f"{name}: {value} was removed"
            findings.refuse((item.line, item.column), f"{where}.{name}", what, step)
            node = replace(node, items={k: v for k, v in node.items.items() if k != name})
    return node
