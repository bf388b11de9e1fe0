"""Build the requests of a `JsonApi` from untrusted values."""

from collections.abc import Mapping
from typing import Any
from urllib.parse import quote

from molecule.component.contract import Request
from molecule.connector_base.http.json_api import JSON
from molecule.connector_base.http.messages import check_data_headers, sanitize_path, with_query
from molecule.connector_base.http.parameters import to_pairs
from molecule.expression.expression import data_error, format_value
from molecule.expression.template import format_scalar
from molecule.formats.http.body_encoding import BodyEncoder


def api_request(
    method: str,
    path: str,
    *,
    path_values: Mapping[str, Any] | None = None,
    query: Mapping[str, Any] | None = None,
    body: Any = None,
    headers: Mapping[str, str] | None = None,
) -> Request:
    """Build a request whose body has `method`, `path`, and any `headers` and `content`.

    Each `{name}` in `path` takes its percent-encoded value from `path_values`. In `query`, a list
    repeats its parameter and None is left out. `body` is JSON unless it is binary or `headers` has
    another `Content-Type`. The target omits the query. Raises `StepError` (data).
    """
    segments = {name: _segment(name, value) for name, value in (path_values or {}).items()}
    path = with_query(sanitize_path(path.format_map(segments)), to_pairs(query or {}, "query"))
    message: dict[str, Any] = {"method": method.upper(), "path": path}
    sent = dict(headers or {})
    check_data_headers(sent)
    if body is not None:
        message["content"], sent = BodyEncoder().encode(body, sent)
        if sent.get("Content-Type") == JSON:  # The client's default.
            del sent["Content-Type"]
    if sent:
        message["headers"] = sent
    return Request(f"{message['method']} {path.partition('?')[0]}", message)


def _segment(name: str, value: Any) -> str:
    """Encode a path segment. An empty one would address the collection instead of one record."""
    if not isinstance(value, str | int | float) or not str(value).strip():
        raise data_error(
            f"{name}: must be a non-empty string or a number, got {format_value(value)}", field=name
        )
    return quote(format_scalar(value), safe="")
