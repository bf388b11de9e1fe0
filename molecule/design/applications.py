"""Describe application profiles, and return the files that add one to a draft."""

from collections.abc import Mapping
from typing import Any

from molecule.component.imported_api import RECORD
from molecule.definition.imported import (
    catalog,
    connector_file,
    profile_connection,
    profile_settings,
)
from molecule.definition.imported.connector_file import ConnectorFile
from molecule.definition.imported.profile_sections import fields_of, params_of
from molecule.design import manual_links
from molecule.design.catalog import as_words
from molecule.design.task_input import TaskInput
from molecule.model.errors import InvalidConfig, InvalidInput


def list_shipped(_task: TaskInput) -> dict[str, Any]:
    """Return the profiles that Molecule ships."""
    files = {name: connector_file.read(catalog.content(name)) for name in catalog.names()}
    return {"items": [describe(name, file) for name, file in files.items()]}


def add(task: TaskInput) -> dict[str, Any]:
    """Return a shipped or given profile and, with answers, a connection to its application."""
    name, answers = task.arguments["application"], task.arguments["answers"]
    try:
        content = task.files.get("profile") or catalog.content(name)
        if answers is None:
            return {"connector": content.decode()}
        file = connector_file.read(content)
        new = profile_connection.connection_for(name, file, answers, task.arguments["connection"])
    except InvalidConfig as error:
        raise InvalidInput(error.message) from None
    asked = file.connection.get("credentials") or {}
    return {
        "connector": content.decode(),
        "connection": new.text(),
        "addresses": new.environment,
        "credentials": dict(zip(asked, new.credentials, strict=True)),
    }


def describe(name: str, file: ConnectorFile) -> dict[str, Any]:
    """Return what a search and a form need to know about a profile."""
    about, connection = file.application, file.connection
    environment = connection.get("environment") or {}
    return {
        "name": name,
        "title": file.api.title or name,
        "connector": "odata" if file.protocol == "odata" else "http",
        "manual": manual_links.of_connector_file(name, file),
        "summary": about.get("summary", ""),
        "maturity": about.get("maturity"),
        "tested_with": about.get("tested_with"),
        **{key: list(map(str, about.get(key, ()))) for key in ("search_terms", "setup", "notes")},
        "questions": [
            describe_question(key, one or {}, is_required=(one or {}).get("default") is None)
            for key, one in (connection.get("ask") or {}).items()
        ],
        "credentials": [
            describe_question(key, one or {}, is_required=True)
            | {"is_refresh_token": environment.get("refresh_token") == f"{{{key}}}"}
            for key, one in (connection.get("credentials") or {}).items()
        ],
        "operations": [
            {"name": key, "title": step_title(file, key), "summary": operation.summary}
            for key, operation in file.api.operations.items()
        ],
        "sides": [
            {
                "name": key,
                "title": record.get("title") or as_words(key),
                "fields": list(fields_of(record)),
                "read_only": [
                    name for name, field in fields_of(record).items() if field.get("read_only")
                ],
                "settings": profile_settings.of_record(record),
                "params": [
                    describe_question(parameter, one, is_required=one["required"])
                    for parameter, one in params_of(record).items()
                ],
            }
            for key, record in file.records.items()
            if record.get("sync") is not False
        ],
        "webhooks": [
            {
                "name": key,
                "title": as_words(key),
                "summary": str(one.get("summary", "")),
                "auth": str(one.get("auth", "token")),
                "token_in": str(one.get("token_in", "")),
            }
            for key, one in file.webhooks.items()
        ],
    }


def step_title(file: ConnectorFile, key: str) -> str:
    """Return the title of a profile's operation, such as `List issues` for `issues.list`."""
    binding = file.api.operations[key].binding
    if binding.get(RECORD) not in file.records:
        return as_words(key)
    title = file.records[binding[RECORD]].get("title") or as_words(binding[RECORD])
    is_word = title[1:2].islower()
    return f"{binding['action'].capitalize()} {title[0].lower() + title[1:] if is_word else title}"


def describe_question(
    name: str, declared: Mapping[str, Any], *, is_required: bool
) -> dict[str, Any]:
    """Return an `ApplicationQuestion`."""
    texts = {
        key: "" if declared.get(key) is None else str(declared[key])
        for key in ("description", "example", "default")
    }
    title = declared.get("title") or as_words(name)
    return {"name": name, "title": title, "is_required": is_required, **texts}
