"""Derive the table's columns from an environment's settings and its connectors' declarations."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final

from molecule.component.spec import FieldKind
from molecule.definition.syntax.findings import did_you_mean
from molecule.hybrid.site_table import cell_text
from molecule.model.errors import InvalidInput
from molecule.model.naming import credential_references
from molecule.model.schemas.hybrid.site_table import CellType, ColumnKind

ABSENT: Final[Any] = object()
"""Stands for a setting that is not set, because a value may be null."""

_FIELD_TYPES: Final[Mapping[str, CellType]] = {
    FieldKind.TEXT: "text",
    FieldKind.CODE: "text",
    FieldKind.CHOICE: "text",
    FieldKind.DURATION: "text",
    FieldKind.CREDENTIAL: "text",
    FieldKind.INTEGER: "number",
    FieldKind.BOOLEAN: "boolean",
}


@dataclass(frozen=True, slots=True, order=True)
class Column:
    """A connection's field, a value or a credential."""

    kind: ColumnKind
    connection: str
    name: str

    @property
    def key(self) -> str:
        """The column's header."""
        return ".".join(filter(None, (f"{self.kind}s", self.connection, self.name)))

    def value_in(self, settings: Mapping[str, Any]) -> Any:
        """Return the column's value in the shared settings or in a site's overrides."""
        section = settings.get(f"{self.kind}s", {})
        if self.kind == "connection":
            section = section.get(self.connection, {})
        return section.get(self.name, ABSENT)


def credential(name: str) -> Column:
    """Return the column of a credential."""
    return Column("credential", "", name)


def columns_in(settings: Mapping[str, Any]) -> Iterator[Column]:
    """Yield the columns that the shared settings, or a site's overrides, set."""
    for connection, fields in settings.get("connections", {}).items():
        yield from (Column("connection", connection, name) for name in fields)
    yield from (Column("value", "", name) for name in settings.get("values", {}))


@dataclass(frozen=True)
class Columns:
    """The columns of one environment at one moment."""

    settings: Mapping[str, Any]
    connections: Mapping[str, Mapping[str, Any]]
    """The result of the task `DESCRIBE_SITE_SETTINGS`."""
    stored_credentials: Collection[str]

    @property
    def sites(self) -> Mapping[str, Mapping[str, Any]]:
        """The overrides by site."""
        sites: Mapping[str, Mapping[str, Any]] = self.settings.get("sites", {})
        return sites

    @cached_property
    def shown(self) -> list[Column]:
        """The addresses, the overridden fields, the values and the credentials, in that order."""
        found = {column for own in self.sites.values() for column in columns_in(own)}
        found |= {column for column in columns_in(self.settings) if column.kind == "value"}
        found |= set(filter(self._is_address_in_use, self._declared))
        names = {name for site in ("", *self.sites) for name in self.credentials_used(site)}
        return sorted(found) + [credential(x) for x in sorted({*names, *self.stored_credentials})]

    @property
    def others(self) -> list[Column]:
        """The remaining fields of the connections."""
        return sorted(self._declared - set(self.shown))

    @cached_property
    def _declared(self) -> set[Column]:
        return {
            Column("connection", connection, name)
            for connection, described in self.connections.items()
            for name in described["kinds"]
        }

    def is_address(self, column: Column) -> bool:
        """Return whether the connector declares the field as an address."""
        return column.name in self.connections.get(column.connection, {}).get("addresses", ())

    def _is_address_in_use(self, column: Column) -> bool:
        # A column for a credential's name would invite its secret.
        if not self.is_address(column) or self._kind(column) == FieldKind.CREDENTIAL:
            return False
        is_required = column.name in self.connections[column.connection]["required"]
        return is_required or self.shared(column) is not ABSENT

    def shared(self, column: Column) -> Any:
        """Return the value at a site without an override, or `ABSENT`."""
        options = self.connections.get(column.connection, {}).get("options", {})
        value = column.value_in(self.settings)
        return options.get(column.name, ABSENT) if value is ABSENT else value

    def type_of(self, column: Column, site: str = "") -> CellType | None:
        """Return the type of a site's cell, or None if nothing determines it."""
        if column.kind == "credential":
            return "secret"
        if declared := _FIELD_TYPES.get(self._kind(column)):
            return declared
        present = (column.value_in(self.sites.get(site, {})), self.shared(column))
        for value in present:
            if value is not ABSENT and value is not None:
                return cell_text.type_of(value)
        others = (column.value_in(own) for own in self.sites.values())
        if types := {cell_text.type_of(each) for each in others if each is not ABSENT}:
            return types.pop() if len(types) == 1 else "text"
        if column.kind == "value":
            return None
        # A list of strings also accepts a single string.
        return "text" if self._kind(column) == FieldKind.TEXTS else "json"

    def _kind(self, column: Column) -> str:
        if (described := self.connections.get(column.connection)) is None:
            return ""
        return str(described["kinds"].get(column.name, ""))

    def credentials_used(self, site: str, connections: Collection[str] | None = None) -> set[str]:
        """Return the credentials that the connections name with a site's settings."""
        names, own = set(), self.sites.get(site, {}).get("connections", {})
        for connection, described in self.connections.items():
            if connections is not None and connection not in connections:
                continue
            shared = self.settings.get("connections", {}).get(connection, {})
            for name, value in {
                **described["options"],
                **shared,
                **own.get(connection, {}),
            }.items():
                if self._kind(Column("connection", connection, name)) == FieldKind.CREDENTIAL:
                    names.add(str(value))
        return set(filter(credential_references.is_name, names))

    def find(self, key: str) -> Column:
        """Return the column with this header, which may be a new one. Raises `InvalidInput`."""
        known = {column.key: column for column in (*self._declared, *self.shown)}
        similar = [column for each, column in known.items() if each.lower() == key.lower()]
        if key in known or len(similar) == 1:
            return known.get(key) or similar[0]
        section, _, name = key.partition(".")
        connection, _, field = name.rpartition(".")
        match section.lower():
            case "values" if name and name.isprintable() and name == name.strip():
                return Column("value", "", name)
            case "credentials" if credential_references.is_name(name):
                return credential(name)
            case "credentials":
                raise InvalidInput(
                    "a credential's name has lowercase letters, digits, '-', '_' and '.'"
                )
            case "connections" if connection in self.connections:
                hint = did_you_mean(field, self.connections[connection]["kinds"])
                raise InvalidInput(f"the connection {connection} has no such field; {hint}")
            case "connections" if connection:
                hint = did_you_mean(connection, self.connections) or "deploy it first"
                raise InvalidInput(f"the environment has no connection {connection}; {hint}")
        raise InvalidInput(
            "unknown column; write connections.NAME.FIELD, values.NAME or credentials.NAME, or "
            "start the header with # to ignore the column"
        )

    def view(self, column: Column) -> dict[str, Any]:
        """Return a `SiteColumn`."""
        return {
            "key": column.key,
            "kind": column.kind,
            "connection": column.connection,
            "name": column.name,
            "type": self.type_of(column) or "text",
            "is_address": self.is_address(column),
            "shared": shown(self.shared(column)),
        }


def shown(value: Any) -> str | None:
    """Return a value's text, or None for `ABSENT`."""
    return None if value is ABSENT else cell_text.plain(value)
