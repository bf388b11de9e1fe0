"""The CLI sends `MOLECULE_TOKEN`, or else the stored session, or else the token file."""

import json

import pytest

from molecule.cli.access import login
from molecule.client import context_file
from molecule.client.errors import ContextError


@pytest.fixture
def path(tmp_path, monkeypatch):
    for variable in ("MOLECULE_TOKEN", "MOLECULE_CONTEXT"):
        monkeypatch.delenv(variable, raising=False)
    (tmp_path / "admin-token").write_text("admin")
    context = {"urls": ["https://n1:1"], "ca": "ca.pem", "token_file": "admin-token"}
    (tmp_path / "context.json").write_text(json.dumps(context))
    return tmp_path / "context.json"


def test_a_session_takes_precedence_without_replacing_the_token_file(path, monkeypatch):
    login.save_session(context_file.load(path), "session")
    assert context_file.load(path).token() == "session"
    assert path.with_name("admin-token").read_text() == "admin"
    monkeypatch.setenv("MOLECULE_TOKEN", "ci\n")
    assert context_file.load(path).token() == "ci"


def test_a_bad_variable_never_falls_back_to_the_admin_token(path, monkeypatch):
    monkeypatch.setenv("MOLECULE_TOKEN", "")
    assert context_file.load(path).token() == ""
    monkeypatch.setenv("MOLECULE_TOKEN", "two\nlines")
    with pytest.raises(ContextError, match="MOLECULE_TOKEN is not a valid token") as raised:
        context_file.load(path).token()
    assert "lines" not in str(raised.value)


def test_variables_replace_the_context_file(path, monkeypatch):
    monkeypatch.setenv("MOLECULE_URL", "https://a:1/,https://b:1")
    monkeypatch.setenv("MOLECULE_CA", "ca.pem")
    monkeypatch.setenv("MOLECULE_TOKEN", "ci")
    context = context_file.find(None, start=path.parent)
    assert (context.urls, context.token()) == (("https://a:1", "https://b:1"), "ci")
    monkeypatch.setenv("MOLECULE_URL", "http://a:1")
    with pytest.raises(ContextError, match="cannot use MOLECULE_URL"):
        context_file.find(None, start=path.parent)
