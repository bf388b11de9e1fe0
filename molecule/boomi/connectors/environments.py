"""Build the connection and environment files, and report what the user must fill in."""

import copy
from typing import Any, Final

from molecule.boomi import properties
from molecule.boomi.connectors import extensions, families
from molecule.boomi.connectors.connection_model import FILL_IN, UNKNOWN_HOST, register
from molecule.boomi.export_reader import Component
from molecule.boomi.translation import (
    Names,
    ReportEntry,
    Translation,
    UntranslatableError,
    unread_findings,
)

COMPONENT_TYPES: Final = frozenset({"connector-settings", "environment", "extensions", "schedules"})
"""The types of the components that `finish` reports on."""
_CREDENTIALS: Final = (
    *("credential", "password", "key", "refresh_token"),
    *("certificate", "identity", "partner_certificate", "public_key", "private_key"),
)


def prepare(translation: Translation) -> None:
    """Declare an environment value for each dynamic process property that can be extended."""
    for component in translation.components.values():
        declared = []
        if component.overrides is not None:
            declared = component.overrides.findall("Properties/PropertyOverride")
        elif component.type == "extensions":
            declared = component.body.findall("properties/property")
        for item in declared:
            if name := item.get("name"):
                translation.environment_values.setdefault(properties.variable_name(name), "")


def finish(translation: Translation) -> dict[str, dict[str, Any]]:
    """Return the content of the connection and environment files, by path."""
    components = translation.components.values()
    for component in components:
        if component.type == "connector-settings":
            _add_connection(translation, component)
        elif component.type == "schedules" and component.id not in translation.used:
            reason = "its process is not in the export, or has a trigger of its own"
            name = translation.names[component.id]
            translation.entries.append(ReportEntry(name, "", "schedules", "unused", reason))
    files: dict[str, dict[str, Any]] = {}
    default = {
        "values": translation.environment_values,
        "connections": {},
        "triggers": translation.triggers,
    }
    for name, (_, connection) in translation.connections.items():
        content = {"connection": name, "connector": connection.connector}
        options = {"options": connection.options} if connection.options else {}
        files[f"connections/{name}.yaml"] = content | options
        settings = default["connections"][name] = connection.settings
        notes = connection.notes + [
            f"run `molecule credential set {settings[key]} --environment dev`"
            for key in _CREDENTIALS
            if key in settings
        ]
        if line := _boomi_tls(settings):
            notes.append(f"`tls: {line['tls']}` keeps it as unprotected as in Boomi; prefer TLS")
        entry = ReportEntry(name, "", "connection", "translated")
        if notes:
            reason = "the connection needs setting up"
            entry = ReportEntry(name, "", "connection", "review", reason, "; ".join(notes))
        translation.entries.append(entry)
    for name, environment in _environments(translation, default).items():
        connections = environment["connections"].items()
        stated = {"connections": {key: own | _boomi_tls(own) for key, own in connections}}
        sections = {key: section for key, section in (environment | stated).items() if section}
        files[f"environments/{name}.yaml"] = {"environment": name} | sections
        _report_gaps(translation, name, environment)
    return files


def _boomi_tls(settings: dict[str, Any]) -> dict[str, str]:
    """Return the line with which a deployment accepts Boomi's default, if one is needed."""
    url = str(settings.get("url", ""))
    if "tls" in settings:
        return {}
    if url.startswith("postgresql://") and UNKNOWN_HOST not in url:
        return {"tls": "prefer"}
    urls = (str(settings.get(key, "")) for key in ("base_url", "token_url"))
    is_plain = "credential" in settings and any(each.startswith("http://") for each in urls)
    return {"tls": "off"} if is_plain else {}


def _add_connection(translation: Translation, component: Component) -> None:
    name = translation.names[component.id]
    try:
        connection = families.connection(component, name)
    except UntranslatableError as error:
        entry = ReportEntry(name, "", "connection", "untranslated", error.reason, error.suggestion)
        translation.entries.append(entry)
        return
    if connection is None:
        translation.entries.append(ReportEntry(name, "", "connection", "translated"))
        return
    if name not in translation.connections:
        register(translation, component.id, connection)
    translation.entries += [
        ReportEntry(name, "", component.type, *finding)
        for finding in unread_findings(component.body)
    ]


def _environments(translation: Translation, default: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """Return `dev` with the components' own values, and one environment per set of extensions."""
    names, components = Names(), translation.components.values()
    environments = {names.allocate("dev", ""): default}
    titles = {each.body.get("id"): each.name for each in components if each.type == "environment"}
    for component in (each for each in components if each.type == "extensions"):
        id_ = component.body.get("environmentId") or component.body.get("id", "")
        name = names.allocate(titles.get(id_, component.name), "extended")
        environments[name] = copy.deepcopy(default)
        entry = ReportEntry(name, "", "environment", "translated")
        if skipped := extensions.apply(translation, component.body, environments[name]):
            reason = f"these extensions are not imported: {', '.join(skipped)}"
            hint = f"complete environments/{name}.yaml before you deploy it"
            entry = ReportEntry(name, "", "environment", "untranslated", reason, hint)
        translation.entries.append(entry)
    return environments


def _report_gaps(translation: Translation, name: str, environment: dict[str, Any]) -> None:
    gaps = [f"values.{key}" for key, value in environment["values"].items() if value in (None, "")]
    gaps += [
        f"connections.{connection}.{key}"
        for connection, settings in environment["connections"].items()
        for key, value in settings.items()
        if FILL_IN in str(value)
    ]
    hint = f"fill it in, in environments/{name}.yaml"
    translation.entries += [
        ReportEntry(name, "", "setting", "review", f"{gap} has no value", hint) for gap in gaps
    ]
