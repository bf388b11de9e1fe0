"""Parse and run transcripts of CLI commands. Each line starts with one of these signs.

`$` runs a command, and `~` repeats one until its expectations hold. `sql DATABASE STATEMENT` is a
command too. The following lines belong to the command: `<` is a line of standard input, `?` the
exit codes if not 0, `=` a regular expression that the output must contain, and `!` one that it
must not contain. A named group sets a variable, which later lines use as `${name}`.
`##` starts a section.
"""

import contextlib
import io
import re
import shlex
import sqlite3
import time
from dataclasses import dataclass, field
from pathlib import Path
from string import Template
from unittest import mock

from molecule.cli.main import main

FOLDER = Path(__file__).parent
_POLLS_MAX = 300


@dataclass
class Row:
    place: str
    command: str
    is_polled: bool
    section: str = ""
    lines: dict[str, list[str]] = field(default_factory=lambda: {sign: [] for sign in "<?=!"})


def read(name: str) -> list[Row]:
    rows: list[Row] = []
    section = ""
    for number, line in enumerate((FOLDER / f"{name}.txt").read_text().splitlines(), 1):
        sign, _, text = line.strip().partition(" ")
        if sign in ("$", "~"):
            rows.append(Row(f"{name}.txt:{number}", text, sign == "~", section))
        elif sign == "##":
            section = text
        elif sign not in ("", "#"):
            rows[-1].lines[sign].append(text)
    return rows


def run(row: Row, variables: dict[str, str], options: str, own_commands=None) -> str:
    """Run a row, and return what was wrong, or an empty string. A test may add commands."""

    def filled(text: str) -> str:
        return Template(text).safe_substitute(variables)

    for _ in range(_POLLS_MAX if row.is_polled else 1):
        words = shlex.split(filled(row.command))
        own = (own_commands or {}).get(words[0])
        code, output = own(*words[1:]) if own else _call(words, options, row.lines["<"])
        problems = [f"has {text}" for text in row.lines["!"] if re.search(filled(text), output)]
        if str(code) not in " ".join(row.lines["?"] or ["0"]).split():
            problems.append(f"exits with {code}")
        for text in row.lines["="]:
            if match := re.search(filled(text), output):
                variables.update(match.groupdict())
            else:
                problems.append(f"lacks {text}")
        if not problems:
            return ""
        time.sleep(0.2)
    return f"{row.place}: `{row.command}` {', '.join(problems)}\n{output}"


def _call(words: list[str], options: str, input_lines: list[str]) -> tuple[int, str]:
    if words[0] == "sql":
        with contextlib.closing(sqlite3.connect(words[1])) as database, database:
            try:
                return 0, str(database.execute(words[2]).fetchall())
            except sqlite3.OperationalError as error:
                return 1, str(error)
    stdin = io.TextIOWrapper(io.BytesIO("".join(f"{line}\n" for line in input_lines).encode()))
    written = io.BytesIO()
    output = io.TextIOWrapper(written, encoding="utf-8", write_through=True)
    with mock.patch.multiple("sys", stdin=stdin, stdout=output, stderr=output):
        code = main([*words, *options.split()])
    return int(code), written.getvalue().decode()
