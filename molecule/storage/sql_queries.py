"""Build parameterized SQL queries for history, timelines, payloads and dead letters.

All functions are pure. A cursor holds the sort key of the last row returned, so pagination neither
skips nor repeats rows while new ones arrive.
"""

import base64
import binascii
import re
from collections.abc import Iterable
from typing import Any, Final

import orjson

from molecule.model.encoding import dead_letter_batches
from molecule.model.errors import InvalidInput
from molecule.model.naming import part_ids
from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.storage.row_types import (
    DeadLetterQuery,
    DeadLetterRow,
    HistoryQuery,
    HistoryRow,
    TextSearch,
)

_INTEGER_MAX: Final = 2**63 - 1
"""The largest integer that SQLite can store."""

_IN_JSON: Final = "IN (SELECT value FROM json_each(?))"
_OWN_KEYS: Final = "SELECT 1 FROM history_track WHERE execution = h.execution"
HISTORY: Final = """
SELECT h.execution, h.process, h.environment, h.state, h.submitted_at_ms, h.ended_at_ms,
       h.log_index, h.body,
       (SELECT json_group_array(json_array(name, value)) FROM
         (SELECT name, value FROM history_track WHERE execution = h.execution ORDER BY place)),
       h.sum
FROM history AS h
"""
_DEAD_LETTERS: Final = """
SELECT log_index, position, at_ms, process, environment, execution, document, step,
       error_class, error_code, error, inline, digest, size_bytes, sum
FROM dead_letters
"""
_UNRESOLVED_DEAD_LETTERS: Final = """
SELECT environment, process, error_class, COUNT(*), MIN(at_ms), MAX(at_ms),
       CASE WHEN position >= ? THEN log_index || '.' || position END AS batch
FROM dead_letters
WHERE log_index || '.' || position NOT IN (SELECT value FROM json_each(?))
GROUP BY environment, process, error_class, batch
"""

DEAD_LETTER_ONE: Final = _DEAD_LETTERS + "WHERE log_index = ? AND position = ?"
HISTORY_ONE: Final = HISTORY + "WHERE h.execution = ?"
_SELECT_PAYLOADS: Final = "SELECT p.execution, p.slot, p.inline, p.digest, p.size_bytes, p.sum"
PAYLOAD: Final = _SELECT_PAYLOADS + " FROM payloads AS p WHERE p.execution = ? AND p.slot IN (?, ?)"
TIMELINE: Final = (
    "SELECT execution, log_index, position, at_ms, event, body, sum FROM timeline "
    "WHERE execution = ? AND (log_index, position) > (?, ?) ORDER BY log_index, position LIMIT ?"
)


def payloads(count: int) -> str:
    """Return the SQL that selects `count` payloads by their (execution, slot) keys.

    The query uses a join with a fixed table order, because SQLite scans the whole table for the
    equivalent IN clause.
    """
    names = ", ".join(["(?, ?)"] * count)
    return (
        f"WITH named (execution, slot) AS (VALUES {names}) {_SELECT_PAYLOADS} "
        "FROM named CROSS JOIN payloads AS p USING (execution, slot)"
    )


def history(
    query: HistoryQuery, cursor: str, limit: int, cipher: StorageCipher = PLAINTEXT
) -> tuple[str, list[Any]]:
    """Return SQL and values for up to `limit` + 1 finished executions, newest first."""
    conditions, values = history_conditions(query, cipher)
    if cursor:
        conditions.append("(h.ended_at_ms, h.execution) < (?, ?)")
        values.extend(history_cursor_key(cursor))
    return (
        HISTORY + _where(conditions) + " ORDER BY h.ended_at_ms DESC, h.execution DESC LIMIT ?",
        [*values, limit + 1],
    )


def is_served_by_index(query: HistoryQuery) -> bool:
    """Return whether one ordinary index yields exactly the matches of `query`, newest first."""
    indexed = HistoryQuery(
        process=query.process,
        states=query.states[:1] if query.process is None else (),
        ended_from_ms=query.ended_from_ms,
        ended_to_ms=query.ended_to_ms,
    )
    return query == indexed


def process_and_state_conditions(query: HistoryQuery) -> tuple[list[str], list[Any]]:
    """Return the SQL conditions on the environment, process and state of `h`, and their values."""
    wanted = {
        "h.process = ?": query.process,
        "h.environment = ?": query.environment,
        f"h.environment || '/' || h.process {_IN_JSON}": _as_json(query.within),
    }
    conditions = [condition for condition, value in wanted.items() if value is not None]
    values = [value for value in wanted.values() if value is not None]
    if query.states:
        conditions.append(f"h.state IN ({', '.join('?' * len(query.states))})")
    return conditions, [*values, *query.states]


def history_conditions(query: HistoryQuery, cipher: StorageCipher) -> tuple[list[str], list[Any]]:
    """Return the SQL conditions of a query on `history AS h`, and their values."""
    conditions, values = process_and_state_conditions(query)

    def add(condition: str, *bound: object) -> None:
        conditions.append(condition)
        values.extend(bound)

    for name, value in query.track:
        add(
            f"(EXISTS ({_OWN_KEYS} AND +name = ? AND +value IN (?, ?)) OR +h.execution {_IN_JSON})",
            name,
            *cipher.stored_forms(value),
            _as_json(query.in_journal.get((name, value), frozenset())),
        )
    if query.ended_from_ms is not None:
        add("h.ended_at_ms >= ?", query.ended_from_ms)
    if query.ended_to_ms is not None:
        add("h.ended_at_ms < ?", query.ended_to_ms)
    if query.part_of is None:
        add("instr(h.execution, ?) = 0", part_ids.SEPARATOR)
    else:
        add("h.execution BETWEEN ? AND ?", *part_ids.part_id_range(query.part_of))
    if query.only is not None:
        add(f"h.execution {_IN_JSON}", _as_json(query.only))
    if query.superseded is not None:
        is_superseded = f"(h.state = 'FAILED' AND h.execution {_IN_JSON})"
        add(f"{is_superseded} = ?", _as_json(query.retried), query.superseded)
    for name, value in query.fields:
        add(f"{body_field(name, cipher)} = ?", value)
    if query.text is not None:
        add(*_text_condition(query.text, cipher))
    return conditions, values


def body_field(name: str, cipher: StorageCipher) -> str:
    """Return the SQL for a string field in the body of `h`. A corrupt body has only empty ones."""
    body = _body_text(cipher)
    return f"iif(json_valid({body}), coalesce(json_extract({body}, '$.{name}'), ''), '')"


def has_other_origin(cipher: StorageCipher) -> str:
    """Return the SQL for whether `h` is not its own origin, which avoids parsing the body."""
    return f"""instr({_body_text(cipher)}, '"origin":' || json_quote(h.execution)) = 0"""


def _body_text(cipher: StorageCipher) -> str:
    return f"CAST({'decrypt(h.body)' if cipher.is_active else 'h.body'} AS TEXT)"


def _text_condition(search: TextSearch, cipher: StorageCipher) -> tuple[str, *tuple[Any, ...]]:
    """Return the condition for a text search, followed by its values."""
    pattern = "%" + re.sub(r"([%_!])", r"!\1", search.text) + "%"
    like = "LIKE ? ESCAPE '!'"
    readable, processes = "1", []
    if search.readable is not None:
        readable = f"h.environment || '/' || h.process {_IN_JSON}"
        processes = [_as_json(search.readable)]
    # Decrypting every business key would take seconds, so encrypted keys match only as a whole.
    key_values: tuple[object, ...]
    key, key_values = f"value {like}", (pattern,)
    if cipher.is_active:
        key, key_values = "value IN (?, ?)", cipher.stored_forms(search.text)
    # Parsing a body is slow. Most executions have no error, and most errors lack the text.
    may_match = f"h.state != 'COMPLETED' AND {_body_text(cipher)} {like}"
    prefilter = re.sub(r'["\\\x00-\x1f]', "%", pattern)  # JSON escapes these characters.
    condition = (
        f"(h.execution {like} OR {readable} AND "
        f"(EXISTS ({_OWN_KEYS} AND {key}) OR h.execution {_IN_JSON}) "
        f"OR {may_match} AND ({body_field('error_code', cipher)} {like} "
        f"OR {readable} AND {body_field('error', cipher)} {like}))"
    )
    key_values += (_as_json(search.in_journal),)
    values: list[Any] = [pattern, *processes, *key_values, prefilter, pattern, *processes, pattern]
    return condition, *tuple(values)


def matches_history_query(row: HistoryRow, query: HistoryQuery, cursor: str) -> bool:
    """Return whether a row not yet written to SQLite meets the `history` query's conditions."""
    wanted = (
        (query.process, row.process),
        (query.environment, row.environment),
        (query.superseded, row.state == "FAILED" and row.execution in query.retried),
        (True, query.only is None or row.execution in query.only),
    )
    if any(expected not in (None, actual) for expected, actual in wanted):
        return False
    if query.within is not None and f"{row.environment}/{row.process}" not in query.within:
        return False
    if query.states and row.state not in query.states:
        return False
    if any(
        pair not in row.track and row.execution not in query.in_journal.get(pair, ())
        for pair in query.track
    ):
        return False
    if part_ids.parent_of(row.execution) != query.part_of:
        return False
    if query.ended_from_ms is not None and row.ended_at_ms < query.ended_from_ms:
        return False
    if query.ended_to_ms is not None and row.ended_at_ms >= query.ended_to_ms:
        return False
    if (query.fields or query.text) and not _matches_body(row, query):
        return False
    return not cursor or history_sort_key(row) < history_cursor_key(cursor)


def _matches_body(row: HistoryRow, query: HistoryQuery) -> bool:
    body = orjson.loads(row.body)
    if any(body.get(name, "") != value for name, value in query.fields):
        return False
    return query.text is None or query.text.matches(
        f"{row.environment}/{row.process}",
        names=(row.execution, body.get("error_code", "")),
        payloads=(body.get("error", ""), body.get("file", ""), *(text for _, text in row.track)),
    )


def history_sort_key(row: HistoryRow) -> tuple[int, str]:
    """Return the sort key of a history row."""
    return row.ended_at_ms, row.execution


def dead_letters(
    query: DeadLetterQuery, cursor: str, limit: int, cipher: StorageCipher = PLAINTEXT
) -> tuple[str, list[Any]]:
    """Return SQL and values for up to `limit` + 1 dead letters."""
    wanted = {
        "process = ?": query.process,
        "environment = ?": query.environment,
        "error_class = ?": query.error_class,
        f"error_code IN (?, '{dead_letter_batches.MIXED_CODES}')": query.error_code,
        "at_ms >= ?": query.from_ms,
        "at_ms < ?": query.to_ms,
        f"environment || '/' || process {_IN_JSON}": _as_json(query.within),
    }
    conditions = [condition for condition, value in wanted.items() if value is not None]
    values: list[Any] = [value for value in wanted.values() if value is not None]
    if query.execution is not None:
        owner = "execution IN (?, ?)"
        values.extend(cipher.stored_forms(query.execution))
        if (unread := query.unread) is not None:
            owner = f"({owner} OR ({owner} AND log_index BETWEEN ? AND ?))"
            values.extend((*cipher.stored_forms(unread.group), unread.first, unread.last))
        conditions.append(owner)
    follows, order = (">", "ASC") if query.oldest_first else ("<", "DESC")
    if cursor:
        conditions.append(f"(log_index, position) {follows} (?, ?)")
        values.extend(_dead_letter_bound(query, cursor))
    values.append(limit + 1)
    return (
        _DEAD_LETTERS
        + _where(conditions)
        + f" ORDER BY log_index {order}, position {order} LIMIT ?",
        values,
    )


def unresolved_dead_letters(resolved: Iterable[str]) -> tuple[str, list[Any]]:
    """Return SQL and values that summarize dead letters by deployment and error class.

    Each row has the count, and the first and last time. Dead letters in `resolved` are excluded.
    A batch has a row of its own, which ends with its id.
    """
    return _UNRESOLVED_DEAD_LETTERS, [
        dead_letter_batches.FIRST_NUMBER,
        orjson.dumps(list(resolved)).decode(),
    ]


def matches_dead_letter_query(row: DeadLetterRow, query: DeadLetterQuery, cursor: str) -> bool:
    """Return whether a row not yet written to SQLite meets the `dead_letters` conditions."""
    is_mixed = row.error_code == dead_letter_batches.MIXED_CODES
    wanted = (
        (query.process, row.process),
        (query.environment, row.environment),
        (None if query.unread and query.unread.include(row) else query.execution, row.execution),
        (query.error_class, row.error_class),
        (None if is_mixed else query.error_code, row.error_code),
    )
    if any(expected not in (None, actual) for expected, actual in wanted):
        return False
    if query.within is not None and f"{row.environment}/{row.process}" not in query.within:
        return False
    if query.from_ms is not None and row.at_ms < query.from_ms:
        return False
    if query.to_ms is not None and row.at_ms >= query.to_ms:
        return False
    if not cursor:
        return True
    key, bound = dead_letter_key(row), _dead_letter_bound(query, cursor)
    return key > bound if query.oldest_first else key < bound


def _dead_letter_bound(query: DeadLetterQuery, cursor: str) -> tuple[int, int]:
    """Return the key after which a page starts. A partly listed batch is read again."""
    log_index, number = dead_letter_cursor_key(cursor)
    offset = dead_letter_batches.offset_of(number)
    return log_index, number - offset - 1 if offset and query.oldest_first else number


def dead_letter_key(row: DeadLetterRow) -> tuple[int, int]:
    """Return the key of a dead letter, which is also its sort key."""
    return row.log_index, row.position


def history_row(columns: tuple[Any, ...], cipher: StorageCipher = PLAINTEXT) -> HistoryRow:
    """Convert a result row of a history query to a `HistoryRow`."""
    track = tuple((name, str(cipher.decrypt(value))) for name, value in orjson.loads(columns[8]))
    execution, process, environment, state, submitted, ended, log_index, body = columns[:8]
    return HistoryRow(
        execution, process, environment, state, submitted, ended, log_index, track, body
    )


def history_cursor(row: HistoryRow) -> str:
    """Return the cursor of the history page that follows `row`."""
    return _encode_cursor(*history_sort_key(row))


def history_cursor_key(cursor: str) -> tuple[int, str]:
    """Return the sort key in a history cursor. Raises `InvalidInput` if it is malformed."""
    ended_at_ms, execution = _decode_cursor(cursor, (int, str))
    return int(ended_at_ms), str(execution)


def dead_letter_cursor(row: DeadLetterRow) -> str:
    """Return the cursor of the dead letter page that follows `row`."""
    return _encode_cursor(*dead_letter_key(row))


def dead_letter_cursor_key(cursor: str) -> tuple[int, int]:
    """Return the sort key in a dead letter cursor. Raises `InvalidInput` if it is malformed."""
    log_index, position = _decode_cursor(cursor, (int, int))
    return int(log_index), int(position)


def _as_json(names: frozenset[str] | None) -> str | None:
    return None if names is None else orjson.dumps(sorted(names)).decode()


def _where(conditions: list[str]) -> str:
    return "WHERE " + " AND ".join(conditions) if conditions else ""


def _encode_cursor(*sort_key: int | str) -> str:
    return base64.urlsafe_b64encode(orjson.dumps(sort_key)).decode().rstrip("=")


def _decode_cursor(cursor: str, kinds: tuple[type, type]) -> list[int | str]:
    try:
        padded = cursor + "=" * (-len(cursor) % 4)
        sort_key = orjson.loads(base64.b64decode(padded, altchars=b"-_", validate=True))
    except (binascii.Error, ValueError) as error:
        raise InvalidInput(
            "invalid page cursor: use the cursor returned with the previous page"
        ) from error
    if not isinstance(sort_key, list) or [type(part) for part in sort_key] != list(kinds):
        raise InvalidInput("invalid page cursor: use the cursor returned with the previous page")
    if any(isinstance(part, int) and abs(part) > _INTEGER_MAX for part in sort_key):
        raise InvalidInput("invalid page cursor: use the cursor returned with the previous page")
    return sort_key
