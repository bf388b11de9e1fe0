"""The commands that need no cluster work on Windows and macOS, or say that they need Linux."""

import pytest

from tests.portability.laptop import ROOT

pytestmark = pytest.mark.slow

EVERY_COMMAND = """
import contextlib, io
from molecule.cli.client import linux_commands
from molecule.cli.main import app, main

def visit(group, path):
    for name in group:
        words = [*path, name]
        if name.startswith("-"):
            continue
        if " ".join(words) in linux_commands.COMMANDS:
            with contextlib.redirect_stderr(io.StringIO()) as error:
                assert main(words) == 2
            assert "WSL" in error.getvalue() and "Compose" in error.getvalue()
            refused.add(" ".join(words))
        else:
            print(*words)
            visit(group[name], words)  # This imports the command.

refused = set()
visit(app, [])
assert refused == set(linux_commands.COMMANDS), refused
assert main(["completion", "zsh"]) == 0
from molecule import AsyncClient, Client
import molecule.sdk.testing
"""
SANDBOXES = {
    "environments/dev.yaml": "environment: dev\n",
    "tables/cities.csv": "code,name\nLCJ,Łódź\n",
    "functions/shout.js": "function shout(text) {\n  return `${text}!`;\n}\n",
    "processes/greet.yaml": """\
molecule: 2
process: greet
trigger: {type: manual}
steps:
  - {id: function, type: map, to: {code: code, text: $shout(name)}}
  - id: python
    type: script
    code: |
      return {**document, "text": document["text"] + "é"}
  - id: query
    type: sql.transform
    tables: [cities]
    statement: SELECT '<a>' || text || name || '</a>' AS xml FROM documents JOIN cities USING (code)
  - id: stylesheet
    type: xml.transform
    from: xml
    xslt: |
      <xsl:stylesheet version="2.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
        <xsl:output method="text"/>
        <xsl:template match="/">→<xsl:value-of select="a"/></xsl:template>
      </xsl:stylesheet>
""",
    "tests/greet.yaml": """\
process: greet
cases:
  - name: greets 東京
    input: [{code: LCJ, name: Zoë}]
    expect: {documents: ["→Zoë!éŁódź"]}
""",
}
TIME_LIMIT = """
from molecule.config import Limits
from molecule.expression.script_function import ScriptError
from molecule.steps.transform.javascript_sandbox import JavaScript

limits = Limits(script_ms_max=200)
for code in ("return Array(2 ** 32 - 1).indexOf(1)", "return 42"):
    try:
        print(JavaScript(code, limits).run("[{}, {}]", now_ms=0, seed=0))
    except ScriptError as error:
        print(error)
"""
TEMPORARY_FILES = """
from molecule.support.scratch_files import EncryptedFile

file, content = EncryptedFile(), bytes(range(256)) * 300
file.write(0, content)
file.write(40_000, b"new")
assert file.read(0, file.size) == content[:40_000] + b"new" + content[40_003:]
file.close()
"""


def test_each_command_loads_or_names_wsl_and_compose(laptop):
    loaded = laptop.python("-c", EVERY_COMMAND).splitlines()
    assert {"console", "login", "cluster leave", "ca status", "process test"} <= set(loaded)


def test_a_new_process_passes_lint_and_its_tests(laptop):
    laptop.molecule("process", "new", "orders")
    assert b"\r" not in (laptop.home / "processes/orders.yaml").read_bytes()
    assert "0 errors" in laptop.molecule("process", "lint")
    assert ", ok" in laptop.molecule("process", "test")


def test_sandboxes_run_files_with_a_byte_order_mark_and_crlf(laptop):
    laptop.write(SANDBOXES)
    assert "ok    greets 東京" in laptop.molecule("process", "test")


def test_a_script_that_the_engine_cannot_interrupt_is_ended(laptop):
    first, second = laptop.python("-c", TIME_LIMIT).splitlines()
    assert "exceeded its time limit" in first
    assert second == "42"


def test_large_inputs_can_use_temporary_files(laptop):
    assert laptop.python("-c", TEMPORARY_FILES) == ""


@pytest.mark.soak
def test_the_examples_pass_lint_and_their_tests(laptop):
    assert "0 errors" in laptop.molecule("process", "lint", ROOT / "docs/examples")
    assert " cases, ok" in laptop.molecule("process", "test", ROOT / "docs/examples")
