"""The CLI goes to the cluster that was selected, and sends the most specific token."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from molecule.cli.access import login
from molecule.client import context_file
from molecule.client.clients import Client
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


@pytest.fixture(params=["nearest", "flag", "variable"])
def named(request, path, monkeypatch):
    """Select a context of two nodes in one of three ways, and return the value of `--context`."""
    content = json.loads(path.read_text()) | {"urls": ["https://a:1", "https://b:1"]}
    path.write_text(json.dumps(content))
    monkeypatch.chdir(path.parent)
    monkeypatch.setattr(context_file, "DEFAULT_CONTEXT_PATH", Path(path.name))
    if request.param == "variable":
        monkeypatch.setenv("MOLECULE_CONTEXT", str(path))
    return path if request.param == "flag" else None


def test_a_url_of_the_context_selects_that_node(named, monkeypatch):
    monkeypatch.setenv("MOLECULE_URL", "https://b:1/")
    context = context_file.find(named, start=Path.cwd())
    assert (context.urls, context.token()) == (("https://b:1",), "admin")


@pytest.mark.parametrize("urls", ["https://other:1", "https://a:1,https://other:1"])
def test_another_url_is_neither_ignored_nor_sent_the_token(named, monkeypatch, urls):
    monkeypatch.setenv("MOLECULE_URL", urls)
    with pytest.raises(ContextError, match="cannot use MOLECULE_URL") as raised:
        context_file.find(named, start=Path.cwd())
    assert raised.value.why.startswith("https://other:1 is not in ")
    with pytest.raises(ContextError, match="cannot use MOLECULE_URL"):
        Client(context=named) if named else Client()


def test_two_explicit_destinations_that_differ_are_refused(path, monkeypatch):
    monkeypatch.setenv("MOLECULE_URL", "https://other:1")
    monkeypatch.setenv("MOLECULE_CA", "ca.pem")
    with pytest.raises(ContextError, match="cannot use MOLECULE_URL"):
        context_file.find(path, start=path.parent)
    monkeypatch.setenv("MOLECULE_CONTEXT", str(path))
    with pytest.raises(ContextError, match="cannot use MOLECULE_URL"):
        context_file.find(None, start=path.parent)


@pytest.mark.parametrize("variable", ["MOLECULE_URL", "MOLECULE_CONTEXT"])
def test_an_empty_destination_is_refused(path, monkeypatch, variable):
    monkeypatch.setenv(variable, "")
    with pytest.raises(ContextError, match=f"{variable} is empty"):
        context_file.find(None, start=path.parent)


def test_the_documented_promotion_goes_to_the_standby(path, monkeypatch):
    page = (Path(__file__).parents[4] / "docs/operations/standby.md").read_text()
    (script,) = re.findall(r"```sh\n([^`]*)molecule standby promote", page)
    monkeypatch.setenv("MOLECULE_CONTEXT", str(path))
    printed = subprocess.check_output(["sh", "-ec", f"{script}env"], cwd=path.parent, text=True)
    monkeypatch.delenv("MOLECULE_CONTEXT")
    for name, value in re.findall(r"(?m)^(MOLECULE_\w+)=(.*)", printed):
        monkeypatch.setenv(name, value)
    context = context_file.find(None, start=path.parent)
    assert (context.urls, context.token()) == (("https://s1.example.com:7443",), "admin")
