"""Every `molecule` command in the documentation is accepted by the CLI parser."""

import functools
import inspect
import re
import shlex
from collections.abc import Callable, Iterator
from typing import Any, Final

import pytest
from cyclopts.exceptions import CoercionError, CycloptsError, MissingArgumentError

from molecule.cli.main import app
from molecule.model.alerting.alert_catalog import ALERTS
from tests.tidy.source import ROOT, assert_none, tracked
from tools import cli_reference

END: Final = re.compile(r"  | #| > | [|&]")
"""Ends the arguments: what follows is a comment, a pipe or an explanation."""
INCOMPLETE: Final = (MissingArgumentError, CoercionError)
"""Errors that are acceptable for a command that a sentence only mentions."""
PLACEHOLDER: Final = re.compile(r"…|\||NOUN")
"""Marks a placeholder for several commands."""


def block_commands(page: str) -> Iterator[str]:
    """Yield the commands in code blocks, which must be complete."""
    for block in re.findall(r"```.*?```", page, re.DOTALL):
        joined = re.sub(r" *\\\n *", " ", block)
        for line in re.findall(r"^(?:\$ )?(molecule .+)", joined, re.MULTILINE):
            yield END.split(line)[0]


def inline_commands(page: str) -> Iterator[str]:
    """Yield the commands in inline code, which may lack arguments."""
    plain = re.sub(r"```.*?```", "", page, flags=re.DOTALL)
    for command in re.findall(r"`(molecule [^`\n]+)`", plain):
        if not PLACEHOLDER.search(command):
            yield END.split(command)[0]


@functools.cache
def parsed(command: str) -> tuple[Callable[..., Any], frozenset[str]] | CycloptsError:
    """Return the handler and the given argument names, or the parse error."""
    words = shlex.split(command)[1:]
    try:
        handler, given, _ = app.parse_args(words, exit_on_error=False, print_error=False)
    except CycloptsError as error:
        return error
    return handler, frozenset(given.arguments)


def rejection(command: str, *, allowed: tuple[type[CycloptsError], ...] = ()) -> str:
    """Return why the CLI rejects the command, or an empty string if it accepts it."""
    found = parsed(command)
    if isinstance(found, CycloptsError) and not isinstance(found, allowed):
        return f"{command}: {type(found).__name__}"
    return ""


def defaults_to_dev(command: str) -> bool:
    """Return whether the command defaults to the `dev` environment."""
    found = parsed(command)
    if isinstance(found, CycloptsError):
        return False
    handler, given = found
    parameter = inspect.signature(handler).parameters.get("environment")
    return parameter is not None and parameter.default == "dev" and "environment" not in given


def test_documented_commands_parse() -> None:
    pages = {path: (ROOT / path).read_text("utf-8") for path in tracked() if path.endswith(".md")}
    typed = {(path, entry) for path, page in pages.items() for entry in block_commands(page)}
    named = {(path, entry) for path, page in pages.items() for entry in inline_commands(page)}
    # The upgrade steps also name the commands that were removed.
    named = {(path, entry) for path, entry in named if path != "docs/upgrading/from-0.8.md"}
    # Commands in runbooks and alerts must be complete, so that an operator can paste them.
    on_call = {(path, entry) for path, entry in named if path.startswith("docs/runbooks/")}
    on_call |= {
        (name, entry)
        for name, alert in ALERTS.items()
        for entry in inline_commands(alert.first_action)
    }
    assert min(len(typed), len(named - on_call), len(on_call)) > 50
    found = [
        f"{path}: {error}" for path, entry in sorted(typed | on_call) if (error := rejection(entry))
    ]
    for path, entry in sorted(named - on_call):
        if error := rejection(entry, allowed=INCOMPLETE):
            found.append(f"{path}: {error}")
    assert_none(found)


def test_runbook_commands_name_their_environment() -> None:
    """Many commands default to `dev`, which an operator can easily miss during an incident."""
    texts = [(ROOT / entry.runbook).read_text("utf-8") for entry in ALERTS.values()]
    texts += [entry.first_action for entry in ALERTS.values()]
    commands = {
        entry for text in texts for entry in (*block_commands(text), *inline_commands(text))
    }
    assert_none(
        [f"{entry}: name the environment" for entry in sorted(commands) if defaults_to_dev(entry)]
    )


@pytest.mark.parametrize(
    "page", ["```\nmolecule node lisst\n```", "```\nmolecule route \\\n  test\n```"]
)
def test_an_invalid_command_is_found(page: str) -> None:
    assert [error for entry in block_commands(page) if (error := rejection(entry))]


def test_an_inline_command_may_lack_arguments() -> None:
    (named,) = inline_commands("See `molecule route test`.")
    assert rejection(named)
    assert not rejection(named, allowed=INCOMPLETE)
    assert rejection("molecule route tset", allowed=INCOMPLETE)


def test_a_command_for_the_wrong_environment_is_found() -> None:
    assert defaults_to_dev("molecule credential rotate key")
    assert not defaults_to_dev("molecule credential rotate key --environment prod")


def test_the_reference_has_every_command_with_a_usage_that_parses() -> None:
    page = (ROOT / "docs/reference/commands.md").read_text("utf-8")
    usages = re.findall(r"^Usage: (.*)", page, re.MULTILINE)
    named = {re.split(r" [^a-z]", usage)[0] for usage in usages}
    assert named == {name for name, one in cli_reference.commands() if one.default_command}
    assert {"molecule up", "molecule site outbox purge"} <= named
    assert "molecule process promote PROCESS --from VALUE --to VALUE [OPTIONS]" in usages
    required = [re.sub(r" \[\S+\]|\.\.\.", "", usage) for usage in usages]
    assert_none([error for one in required if (error := rejection(one, allowed=(CoercionError,)))])
