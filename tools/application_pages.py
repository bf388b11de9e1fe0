"""Generates the page of each shipped application, and their index, from the profiles."""

import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from typing import Any
from urllib.parse import unquote

from molecule.component.imported_api import ACTIONS, RECORD
from molecule.definition.imported import (
    catalog,
    connector_file,
    examples,
    file_writer,
    profile_connection,
    profile_sections,
    record_operations,
)
from molecule.definition.imported.connector_file import ConnectorFile

_NOTICE = "<!-- Written by `./dev docs` from molecule/applications/. -->"
_MATURITIES = {
    "real": "The real server",
    "independent": "An independent imitation, not the real service",
    "mock": "Only a mock that follows the vendor's documentation",
}
_NEED = {True: "required", False: "optional"}
_INDEX = """\
# Applications

Molecule ships a *profile* for each of these applications. A profile holds the sign-in, the paging
and the record types, so that a process only names what it moves:

```sh
molecule connector add redmine --set address=https://redmine.example.com
molecule credential set redmine-key
```

```yaml
steps:
  - {id: read, type: redmine.issues.list, connection: redmine}
```

The command copies the profile into your repository, so an upgrade of Molecule never changes a
deployed process. Run it again to update the copy.
[Profiles](../extending/profiles.md) describes the steps and sync sides, and how to change a profile
or write your own.

A profile that was tested only with a mock follows the vendor's documentation, but has never been
run against the real service. Try it on a test account first.
"""


def files() -> dict[str, str]:
    """Return the pages by path."""
    profiles = {name: connector_file.read(catalog.content(name)) for name in catalog.names()}
    rows = [
        (f"[{file.api.title}]({name}.md)", file.application.get("summary", ""), _tested_with(file))
        for name, file in profiles.items()
    ]
    index = _page(_INDEX.strip(), _table(("Application", "Records", "Tested with"), rows))
    pages = {f"docs/applications/{name}.md": _application(name, x) for name, x in profiles.items()}
    return {"docs/applications/README.md": index, **pages}


def by_maturity() -> str:
    """Return the README's table of applications."""
    links: dict[str, list[str]] = {maturity: [] for maturity in _MATURITIES}
    for name in catalog.names():
        file = connector_file.read(catalog.content(name))
        maturity = file.application.get("maturity", "mock")
        links[maturity].append(f"[{file.api.title}](docs/applications/{name}.md)")
    rows = [(_MATURITIES[maturity], ", ".join(each)) for maturity, each in links.items() if each]
    return _table(("Tested with", "Applications"), rows)


def example_answers(file: ConnectorFile) -> dict[str, str]:
    """Return an answer to each question that has no default."""
    questions = (file.connection.get("ask") or {}).items()
    return {k: str(x.get("example", k.upper())) for k, x in questions if x.get("default") is None}


def example_process(name: str, file: ConnectorFile) -> str:
    """Return a process that reads from the application."""
    step = file_writer.flow(examples.profile_step(name, file, name))
    return f"molecule: 2\nprocess: read-{name.replace('_', '-')}\nsteps:\n  - {step}\n"


def _application(name: str, file: ConnectorFile) -> str:
    about = file.application
    maturity = f"This profile was tested with {_tested_with(file)}."
    if about.get("maturity") != "real":
        maturity += f" **It has not been run against the real {file.api.title}.**"
        maturity += " Try it on a test account first."
        maturity += (
            f" After the setup, `molecule connector check {name}` reads from your account and"
            " reports [which facts hold](../extending/profiles.md#checking-a-profile)."
        )
    sources = [
        f"* {topic[:1].upper()}{topic[1:]}: {f'<{url}>' if ' ' not in url else url}"
        for topic, url in about.get("sources", {}).items()
    ]
    return _page(
        f"# {file.api.title}",
        about.get("summary", ""),
        maturity,
        *_setup(name, file),
        "## Example",
        "The process outputs one document for each record.",
        f"```yaml\n{example_process(name, file)}```",
        *_records(name, file),
        *_operations(name, file),
        *_webhooks(name, file),
        *_section("Notes", "\n".join(f"* {one}" for one in about.get("notes", ()))),
        *_section("Sources", "\n".join(sources)),
    )


def _tested_with(file: ConnectorFile) -> str:
    return str(file.application.get("tested_with") or "a mock")


def _setup(name: str, file: ConnectorFile) -> list[str]:
    answers = example_answers(file)
    new = profile_connection.connection_for(name, file, answers)
    flags = "".join(f" --set {shlex.quote(f'{key}={one}')}" for key, one in answers.items())
    stored = [x for x in new.credentials if not profile_connection.is_connected_by_sign_in(new, x)]
    commands = [f"molecule connector add {name}{flags}"]
    commands += [f"molecule credential set {one}" for one in stored]
    rows = [
        (f"`--set {key}`", _meaning(one)) for key, one in (file.connection.get("ask") or {}).items()
    ]
    rows += [(f"The credential `{key}`", _meaning(one)) for key, one in new.credentials.items()]
    connect = "After you deploy, choose **Connect** on the connection in the console."
    return [
        "## Setup",
        "\n".join(f"{n}. {one}" for n, one in enumerate(file.application.get("setup", ()), 1)),
        "Then run these commands in your repository:",
        "```sh\n{}\n```".format("\n".join(commands)),
        connect if len(stored) < len(new.credentials) else "",
        _table(("Value", "Meaning"), rows),
    ]


def _meaning(entry: Mapping[str, Any]) -> str:
    parts = [f"{entry['title']}." if entry.get("title") else "", entry.get("description", "")]
    parts += [f"The default is `{entry['default']}`."] if entry.get("default") else []
    return " ".join(filter(None, parts))


def _records(name: str, file: ConnectorFile) -> list[str]:
    rows, details = [], []
    for key, record in file.records.items():
        actions = [one for one in ACTIONS if f"{key}.{one}" in file.api.operations]
        is_side = record.get("sync") is not False and {"list", "get"} <= set(actions)
        is_child = "parent" in getattr(file.api.operations.get(f"{key}.list"), "inputs", ())
        side = ("As children" if is_child else "Yes") if is_side else "No"
        rows.append((f"`{name}.{key}`", _code(actions), _searched(file, key), side))
        fields = profile_sections.fields_of(record)
        params = [
            f"The parameter `{param}` is {_NEED[one['required']]}. {_meaning(one)}".strip()
            for param, one in profile_sections.params_of(record).items()
        ]
        table = _table(
            ("Field", "Type", "Notes"),
            [(f"`{k}`", x.get("type", "any"), _field_notes(x)) for k, x in fields.items()],
        )
        if "filters" in record and (filters := _filters(record)):
            params.append(f"The `query` of a `list` step accepts {filters}.")
        if params or table:
            details += [
                f"### {record.get('title') or key}",
                record.get("summary", ""),
                *params,
                table,
            ]
    usage = (
        "A step's type is a record type followed by an action, and a sync side names the "
        "record type in `record`. See\n[using a profile](../extending/profiles.md#steps). "
        "Fields that are not listed here pass through unchanged."
    )
    overview = _table(("Record type", "Actions", "`find` searches by", "Sync side"), rows)
    return ["## Records", usage, overview, *details] if rows else []


def _filters(record: Mapping[str, Any]) -> str:
    """List the names in `filters`, and those that the record type's `list` sends."""
    request = record.get("list") or {}
    request = {"path": request} if isinstance(request, str) else request
    query = request.get("query")
    own = [*map(unquote, re.findall(r"[?&]([^=&]+)=", request.get("path", "")))]
    own += query if isinstance(query, dict) else ()
    names = sorted({*record["filters"], *own})
    if "*" in names:
        return "any name"
    return f"these names: {_code(names)}" if names else ""


def _searched(file: ConnectorFile, key: str) -> str:
    if (find := file.api.operations.get(f"{key}.find")) is None:
        return ""
    fields = _code(record_operations.search_fields(file.records[key]))
    if "match" in find.inputs:
        return fields or "Any field that the application can filter by"
    return f"The step's `value`, in {fields}" if fields else "The step's `value`"


def _field_notes(field: Mapping[str, Any]) -> str:
    flags = {"read_only": "Read-only.", "required": "Required.", "html": "Read as HTML."}
    return " ".join([*(text for key, text in flags.items() if field.get(key)), _meaning(field)])


def _operations(name: str, file: ConnectorFile) -> list[str]:
    rows = [
        (f"`{name}.{key}`", one.summary, _code(one.inputs), f"`{one.effect}`")
        for key, one in file.api.operations.items()
        if RECORD not in one.binding
    ]
    return _section("Other steps", _table(("Step", "Purpose", "Inputs", "Effect"), rows))


def _webhooks(name: str, file: ConnectorFile) -> list[str]:
    if not file.webhooks:
        return []
    trigger = {
        "type": "http.listen",
        "path": f"/{name}",
        "webhook": f"{name}.{next(iter(file.webhooks))}",
        "connection": f"{name}-signing-key",
    }
    rows = [(f"`{name}.{key}`", one.get("summary", "")) for key, one in file.webhooks.items()]
    return [
        "## Webhooks",
        f"```yaml\n{file_writer.to_yaml({'trigger': trigger})}```",
        "The connection holds the webhook's secret, as for any [listener](../connectors/http.md).",
        _table(("Webhook", "Meaning"), rows),
    ]


def _section(title: str, content: str) -> list[str]:
    return [f"## {title}", content] if content else []


def _code(names: Iterable[str]) -> str:
    return ", ".join(f"`{one}`" for one in names)


def _table(headings: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    def line(cells: Sequence[str]) -> str:
        return f"| {' | '.join(' '.join(one.split()).replace('|', '&#124;') for one in cells)} |"

    return (
        "\n".join([line(headings), "|---" * len(headings) + "|", *map(line, rows)]) if rows else ""
    )


def _page(*blocks: str) -> str:
    return "\n\n".join(filter(None, [*blocks, _NOTICE])) + "\n"
