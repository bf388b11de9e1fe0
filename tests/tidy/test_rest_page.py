"""The REST reference lists exactly the routes that the API serves."""

import re
from collections.abc import Iterator
from typing import Final

from molecule.api.application import build
from molecule.config import Limits
from tests.fakes.gateway_service import FakeGatewayService
from tests.fakes.virtual_time import VirtualTime
from tests.tidy.source import ROOT, assert_none

METHODS: Final = frozenset({"GET", "POST", "PUT", "DELETE"})


def served() -> set[str]:
    """Return the method and path of every route, with `*` for path parameters."""
    paths = build(
        FakeGatewayService(), Limits(), retry_timing=VirtualTime().retry_timing()
    ).openapi()["paths"]
    return {
        f"{method.upper()} {re.sub(r'{[^}]+}', '*', path.removeprefix('/api/v1'))}"
        for path, methods in paths.items()
        for method in methods
        if path.startswith("/api/v1")
    }


def documented(page: str, known: set[str]) -> Iterator[str]:
    """Yield the routes in the table's first column. `/resume` after `/x/pause` is `/x/resume`."""
    for row in re.findall(r"^\| (`(?:GET|POST|PUT|DELETE).*?) \| ", page, re.MULTILINE):
        methods: list[str] = []
        previous = ""
        for text in re.findall(r"`([^`]+)`", row):
            *named, last = text.split()
            if last in METHODS:
                methods = [*methods, last] if not previous else [last]
                continue
            methods = [*methods, *named] if named and not previous else named or methods
            path = re.sub(r"(?<=/)[A-Z]+(?=/|$)", "*", last.partition("?")[0])
            if f"{methods[0]} {path}" not in known and previous:
                path = previous.rpartition("/")[0] + path
            previous = path
            yield from (f"{method} {path}" for method in methods)


def test_documented_routes_match_served_routes() -> None:
    known = served()
    assert len(known) > 80
    found = set(documented((ROOT / "docs/reference/rest.md").read_text("utf-8"), known))
    assert_none(
        [f"docs/reference/rest.md lacks {route}" for route in sorted(known - found)]
        + [f"docs/reference/rest.md has {route}, which is not served" for route in found - known]
    )


def test_a_path_that_is_gone_is_found() -> None:
    known = {"POST /a/*/pause", "POST /a/*/resume", "GET /a"}
    row = "| `GET /a`; `POST /a/NAME/pause`, `/resume`, `/halt` | does |"
    assert set(documented(row, known)) - known == {"POST /a/*/halt"}
