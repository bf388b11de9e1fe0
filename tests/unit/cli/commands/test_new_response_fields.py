"""A field that a newer node adds to a response is printed without a change to the CLI."""

import inspect
import json

import httpx2
import pytest

from tests.unit.cli.conftest import Shell, commands

RESPONSE = {
    "usage": {},
    "quota": {},
    "rate_per_ms": 0,
    "processes": [],
    "changes_settings": False,
    "added_later": "a new value",
}
"""The fields that some detail views compute with, and one that no command knows."""
TABLES = {"queue show", "table show", "retention show", "site show", "site policy show"}
TABLES |= {"site table show"}
"""The `show` commands that print tables with chosen columns."""
LOCAL = {"schema show"}
"""The `show` commands that read files instead of a response."""


@pytest.mark.parametrize("form", ["table", "json"])
def test_detail_views_print_an_unknown_field(
    shell: Shell, monkeypatch: pytest.MonkeyPatch, form: str
) -> None:
    monkeypatch.setattr(
        shell.nodes, "handle_request", lambda _: httpx2.Response(200, json=RESPONSE)
    )
    views = {name: app for name, app in commands() if name.endswith((" show", " get", "whoami"))}

    assert views.keys() > TABLES
    for name in views.keys() - TABLES - LOCAL:
        parameters = inspect.signature(views[name].default_command).parameters.values()
        names = ["x" for each in parameters if each.kind is each.POSITIONAL_OR_KEYWORD]
        result = shell.run(*name.split(), *names, "-o", form)
        assert "a new value" in result.stdout, (name, result.stderr)
        assert form == "table" or json.loads(result.stdout) == RESPONSE
