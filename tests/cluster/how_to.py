"""Follow a guide of docs/how-to as its reader would, with only the addresses replaced.

A `yaml` block is saved under the path in its first line, and a `csv` or `xml` block under the last
file name before it. An `sh` block is run, and a `text` block is the output of the block before it.
An `http` block lists every write that the mock service must have received.

On PostgreSQL, the reader does what the guides' index says. An `sql` block then replaces the
statement that creates the same table.
"""

import asyncio
import io
import json
import os
import re
import shlex
import sqlite3
import subprocess
from contextlib import closing, redirect_stderr, redirect_stdout
from pathlib import Path

from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.cli.main import main
from molecule.model.naming.bearer_secrets import TOKEN_PREFIX
from tests.components.postgresql_server import PASSWORD
from tests.tidy.source import ROOT

GUIDES = {path.stem: path.read_text("utf-8") for path in sorted(ROOT.glob("docs/how-to/*.md"))}
INDEX = GUIDES.pop("README")
GUIDES["quick-start"] = (ROOT / "README.md").read_text("utf-8").split("## Quick start")[1]
USES_DATABASE = re.compile(r"type: sql\.|connector: sql\b")
SECRETS = {
    "crm-token": "crm-4f1c9a7e",
    "db-password": PASSWORD,
    "slack-webhook": "/T0/B0/x91",
}
"""The values that the reader enters at the prompt of `credential set`."""
_BLOCK = re.compile(r"(.*?)```(\w+)\n(.*?)```", re.DOTALL)
_READS = re.compile(r'cat |ls |sqlite3 \S+ "SELECT ')


def molecule(*words, expected=0):
    """Run the CLI in this process, which saves a second per command. Return its standard output."""
    output, messages = io.StringIO(), io.StringIO()
    with redirect_stdout(output), redirect_stderr(messages):
        code = main(words)
    assert code == expected, f"{shlex.join(words)}\n{output.getvalue()}{messages.getvalue()}"
    return output.getvalue()


def eventually(read, expected):
    """Wait until `read()` returns the expected value, and show the last value if it never does."""

    async def matches():
        return await asyncio.to_thread(read) == expected or None

    try:
        asyncio.run(poll_until(matches, what="the guide's result", within_s=90, pause_s=0.2))
    except PollTimeout:
        last = read()
        assert last == expected, f"expected {expected}, but got {last}"


def commands_in(script):
    """Split a script into commands, which continue after a backslash or inside quotes."""
    command = ""
    for line in script.replace("\\\n", "").splitlines(keepends=True):
        command += line
        try:
            shlex.split(command)
        except ValueError:
            continue
        yield command.strip()
        command = ""


class Sqlite:
    """The database that the guides show."""

    def adapt(self, page):
        return page

    def prepare(self, environment):
        pass

    def run(self, file, statements):
        """Do what the `sqlite3` program does, so that the test does not need it."""
        with closing(sqlite3.connect(file, timeout=60)) as connection:
            if not statements.startswith("SELECT "):
                connection.executescript(statements)
                return ""
            try:
                rows = connection.execute(statements).fetchall()
            except sqlite3.OperationalError as error:  # The table may not exist yet.
                return str(error)
        return "".join("|".join(map(str, row)) + "\n" for row in rows)


class Postgresql:
    """Has a new database for each SQLite file of one guide."""

    def __init__(self, server, guide):
        self._server, self._guide, self._created = server, guide, set()

    def adapt(self, page):
        """Replace the connections, and the tables that the page declares for PostgreSQL."""
        (shown,) = re.findall(r"```yaml\nstore: (.*)\n```", INDEX)
        shown = shown.replace(", tls: verify", "")  # The local server has no trusted certificate.
        page = re.sub(
            r'\{url: "sqlite:///([^"]+)"\}',
            lambda match: re.sub(r'postgresql://[^"]+', self._url(match[1]), shown),
            page,
        )
        assert "sqlite:" not in page
        for statement, start in re.findall(r"```sql\n((CREATE TABLE \w+ ).*;)\n```", page):
            page = re.sub(f"{start}.*;", statement, page)
        return page

    def prepare(self, environment):
        password = Path.cwd().with_suffix(".password")
        password.write_text(PASSWORD, "utf-8")
        options = ("--environment", environment, "--file", str(password))
        molecule("credential", "set", "db-password", *options)

    def run(self, file, statements):
        return self._psql(self._url(file), statements)

    def _url(self, file):
        name = f"{self._guide}-{Path(file).stem}"
        if name not in self._created:
            self._created.add(name)
            self._psql(self._server.url, f'CREATE DATABASE "{name}"')
        return f"{self._server.url.rpartition('/')[0]}/{name}"

    def _psql(self, url, statements):
        command = [self._server.programs / "psql", url, "-X", "-At", "-c", statements]
        done = subprocess.run(
            command, env={"PGPASSWORD": PASSWORD}, capture_output=True, text=True, check=False
        )
        # The table of a query may not exist yet.
        assert done.returncode == 0 or statements.startswith("SELECT "), done.stderr
        return done.stdout + done.stderr


class Reader:
    """Follows one guide in the current directory."""

    def __init__(self, guide, service, database, variables):
        self.service, self.database, self.variables = service, database, dict(variables)
        self.scratch = Path.cwd().with_suffix(".tmp")
        self.scratch.mkdir()
        self.page = GUIDES[guide]
        self.checks, self.writes_before_approval = 0, 1
        self._output = ""

    def follow(self, on_save=lambda path: None, page=None):
        """Follow the guide, or a page that completes an example which the guide does not run."""
        page = (page or self.page).replace("/tmp/", f"{self.scratch}/")
        page = self.database.adapt(re.sub(r"https://[\w.]+", self.service.url, page))
        commands = []
        for before, language, text in _BLOCK.findall(page):
            if language == "yaml":
                on_save(self._save(re.match(r"# (\S+)\n", text)[1], text))
            elif language in ("csv", "xml"):
                on_save(self._save(re.findall(r"`(\S+\.\w+)`:", before)[-1], text))
            elif language == "sh":
                commands = list(commands_in(text))
                for command in commands:
                    self._output = self._run(command)
            elif language == "text":
                self._check_output(commands, text.splitlines())
            elif language == "http":
                self._check_writes(text.splitlines())

    def _save(self, name, text):
        path = Path(name)
        path.parent.mkdir(exist_ok=True)
        path.write_text(text, "utf-8")
        return path

    def _check_output(self, commands, shown):
        """Repeat the commands that only read, because a trigger or a repair takes a moment."""
        self.checks += 1
        if reads := [command for command in commands if _READS.match(command)]:
            eventually(lambda: "".join(map(self._run, reads)).splitlines(), shown)
        else:
            assert self._output.splitlines() == shown, self._output

    def _check_writes(self, lines):
        self.checks += 1
        requests = [line.split(" ", 2) for line in lines]
        shown = [(method, path, *map(json.loads, body)) for method, path, *body in requests]
        eventually(lambda: self.service.writes, shown)

    def _run(self, command):
        program, *words = shlex.split(command, comments=True)
        if program == "molecule":
            return self._run_molecule(words, fails=command.endswith("# fails"))
        if program == "sqlite3":
            return self.database.run(*words)
        environment = {"PATH": os.environ["PATH"], **self.variables}
        done = subprocess.run(
            ["bash", "-c", command], env=environment, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0 or _READS.match(command), f"{command}\n{done.stderr}"
        return done.stdout

    def _run_molecule(self, words, *, fails):
        if words[0] == "apply":
            molecule("process", "lint", "--strict")
            self.database.prepare(words[words.index("--environment") + 1])
        if words[:2] == ["credential", "set"] and "--file" not in words:
            words += ["--file", str(self._save(self.scratch / "secret", SECRETS[words[2]]))]
        if words[0] == "approval":
            eventually(lambda: len(_approvals()), 1)
            assert len(self.service.writes) == self.writes_before_approval, "a request did not wait"
            self.variables["APPROVAL"] = _approvals()[0]
        if "--wait" in words:
            words[words.index("--wait") + 1] = "120s"  # for a busy machine
        words = [self.variables.get(word, word) for word in words]
        output = molecule(*words, expected=int(fails))
        for name, form in (("EXECUTION", r"\be[0-9a-z]{20}\b"), ("TOKEN", rf"{TOKEN_PREFIX}\S+")):
            if found := re.search(form, output):
                self.variables[name] = found[0]
        return output


def _approvals():
    return re.findall(r'"id": ?"([^"]+)"', molecule("approval", "list", "-o", "json"))
