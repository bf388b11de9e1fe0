"""Remove payloads and secrets from support bundles and tracebacks. This module does no I/O.

Inputs, results, errors and keys can contain payloads. Executions, timelines and dead letters are
therefore reduced to an allow list of fields that the cluster generates. Text from users or target
systems is left out.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

View = Mapping[str, Any]

_EXECUTION_FIELDS: Final = frozenset(
    {
        *("id", "durability", "state", "reason", "step", "error_code", "environment", "process"),
        *("version", "group", "origin", "priority", "node", "token", "attempts", "part_of"),
        *("accepted_at_ms", "started_at_ms", "changed_at_ms", "ended_at_ms", "deadline_at_ms"),
        *("input_size_bytes", "sequence", "position_size_bytes", "steps", "dead_letters"),
        *("documents_failed", "crashes", "runs_alone", "held_for", "blocked_by_key"),
        "caught_errors",
    }
)
_TIMELINE_FIELDS: Final = frozenset(
    {
        *("index", "number", "at_ms", "kind", "node", "incarnation", "worker", "step", "type"),
        *("token", "attempt", "code", "error_code", "error_class", "duration_ms", "sequence"),
    }
)
_DEAD_LETTER_FIELDS: Final = frozenset(
    {
        *("id", "execution", "environment", "process", "step", "error_class", "error_code"),
        *("at_ms", "state", "size_bytes"),
    }
)
ALLOWED: Final[Mapping[str, frozenset[str]]] = {
    "executions": _EXECUTION_FIELDS,
    "timeline": _TIMELINE_FIELDS,
    "deadletters": _DEAD_LETTER_FIELDS,
}
"""The fields that a support bundle may include, by the last segment of the API path. Responses from
other paths keep every field except `_FREE_TEXT_FIELDS`.
"""
_FREE_TEXT_FIELDS: Final = frozenset(
    {
        *("error", "last_error", "trigger_last_error", "file", "files", "track"),
        *("last_warning", "trigger_last_warning", "last_refusal", "trigger_last_refusal"),
        *("last_gap", "trigger_last_gap", "last_duplicate", "trigger_last_duplicate"),
        *("filter", "collects", "concurrency_key", "key"),
    }
)
"""Fields that hold a target system's response or may quote a document."""

_SECRET_PATTERNS: Final = (
    re.compile(r"()-----BEGIN [A-Z ]+-----.*?(?:-----END [A-Z ]+-----|$)", re.DOTALL),
    re.compile(r"(://)[^/\s:@\"]*:[^/\s@\"]+(?=@)"),
    re.compile(r"(?i)(bearer |authorization\W+\w+ )[\w.~+/=-]+"),
    re.compile(r"(?i)([?&][\w-]*(?:sig|signature|credential)=)[^&\s\"\\]+"),
    re.compile(r"\b(mol_|mjt_)[\w-]{32,}"),
    # Exception messages quote values in Python's notation.
    re.compile(r"(input_value=).*?(?=, input_type=)"),
    re.compile(r"(?i)((?:password|passwd|secret|token|api_?key)'?\s*[=:]\s*)b?'(?:[^'\\\n]|\\.)*'"),
    # Match a quoted value to its closing quote. Quotes are escaped when one string is nested in
    # another.
    re.compile(
        r"(?i)((?:password|passwd|secret|token|api_?key)(?:\\*\")?\s*[=:]\s*)"
        # Skip numbers, because fencing tokens are numeric and not secret.
        r"(?:\"(?:[^\"\\]|\\.)*\"|(?P<quote>\\+\").*?(?P=quote)|(?!\d+(?:[\s,}\])]|$))[^\s\",}]+)"
    ),
)
_REDACTED: Final = "[redacted]"
_CODE: Final = re.compile(r"[a-z_]*")
_LOG_FIELDS: Final = frozenset(
    {
        *("ts", "level", "logger", "msg", "node", "role", "process", "version", "execution"),
        *("step", "attempt", "token", "trace_id", "code", "life", "epoch", "term", "peer"),
        *("reason", "to", "done", "evidence", "where", "exit", "applied", "leader", "worker"),
        *("connection", "offset_ms", "now", "before", "http"),
    }
)


def redact_response(path: str, view: View) -> View:
    """Return an API response without any field that may contain a payload."""
    name = path.partition("?")[0].rpartition("/")[2]
    allowed = ALLOWED.get(name)
    if name == "changes":
        return {**view, "items": [_redact_change(item) for item in view.get("items", ())]}
    if allowed is None:
        return dict(redact_free_text(view))
    items = [
        {name: item[name] for name in item if name in allowed} for item in view.get("items", ())
    ]
    return {"items": items, "more": bool(view.get("next"))}


def _redact_change(line: View) -> View:
    """Redact the filter from a bulk action's change entry, because it may quote documents."""
    if line.get("kind") != "bulk":
        return line
    done, colon, _ = str(line.get("text", "")).partition(":")
    return {**line, "text": f"{done}: {_REDACTED}" if colon else done}


def redact_free_text(value: Any) -> Any:
    """Return a copy of `value` with every field that may quote a document redacted."""
    if isinstance(value, Mapping):
        return {
            name: _REDACTED if name in _FREE_TEXT_FIELDS and item else redact_free_text(item)
            for name, item in value.items()
        }
    return [redact_free_text(item) for item in value] if isinstance(value, list | tuple) else value


def redact_log_line(fields: View) -> View:
    """Keep only a log line's built-in fields. A reason in words may quote a file or a record."""
    kept = {name: value for name, value in fields.items() if name in _LOG_FIELDS}
    if not _CODE.fullmatch(str(kept.get("reason", ""))):
        kept["reason"] = _REDACTED
    return kept


def redact_secrets(text: str) -> str:
    """Redact anything that looks like a credential, as a final pass over all text."""
    for pattern in _SECRET_PATTERNS:
        text = pattern.sub(rf"\1{_REDACTED}", text)
    return text
