"""Read the address of a Database or Database V2 connection. Passwords are never read."""

import re
from dataclasses import dataclass
from typing import Final
from urllib.parse import quote, unquote

from molecule.boomi.export_reader import Component
from molecule.boomi.translation import UntranslatableError, generic_fields
from molecule.definition.syntax.unsupported_features import FILL_IN

_SCHEMES: Final = {
    "postgres": "postgresql",
    "mariadb": "mariadb",
    "mysql": "mysql",
    "sqlserver": "sqlserver",
    "oracle": "oracle",
}
_SERVER: Final = re.compile(
    r"(?:@(?:tcps?:)?//|//|@)(?P<host>[\w.-]+|\[[0-9a-fA-F:]+\]|)(?P<instance>\\\w+)?"
    r"(?::(?P<port>[0-9]{0,5}))?(?:(?P<mark>[/:])(?P<database>[\w$%.-]*))?\Z"
)
_OPTION: Final = re.compile(r"[;?&(]\s*([A-Za-z_]+)\s*=\s*(\{[^}]*\}|[^;&()]*)")
_TLS: Final = {
    **dict.fromkeys(("disable", "disabled", "false", "off"), "off"),
    **dict.fromkeys(("allow", "prefer", "preferred", "request"), "prefer"),
    **dict.fromkeys(("require", "required", "trust"), "require"),
}
_TLS_OPTIONS: Final = ("sslmode", "encrypt", "usessl", "ssl")
_DATABASE_OPTIONS: Final = ("databasename", "database", "service_name", "sid")
_SIGNIFICANT_OPTIONS: Final = (
    *("instance", "instancename", "integratedsecurity", "authentication", "domain", "sid"),
    *("servertimezone", "connectiontimezone", "sessionvariables", "options", "currentschema"),
    *("sslrootcert", "sslcert", "truststore", "zerodatetimebehavior", "applicationintent"),
)
"""The options that the report names. Any other name could be a part of a password."""


@dataclass(frozen=True, slots=True)
class Database:
    """The `sql` settings for a JDBC connection, and what the user must check or fill in."""

    scheme: str
    url: str
    tls: str
    schema: str
    notes: tuple[str, ...]

    def stored_name(self, name: str) -> str:
        """Return a table, column or routine in SQL syntax as the `sql` steps name it."""
        folds = self.scheme in {"postgresql", "oracle"}
        parts = (part.lower() if folds and part[:1] != '"' else part for part in name.split("."))
        return ".".join(part.strip('"`[] ') for part in parts)

    def quoted(self, name: str) -> str:
        """Return the exact name of a table or column in SQL syntax."""
        if not re.fullmatch(r"[\w $#-]+", name):
            raise UntranslatableError(f"`{name}` is not a table or column", "write the statement")
        return f"`{name}`" if self.scheme in {"mysql", "mariadb"} else f'"{name}"'


def read(component: Component) -> Database:
    body = component.body
    if body.find("*[@writeSQLToFile='true']") is not None:
        reason = "the connection writes its SQL to a file instead of running it"
        raise UntranslatableError(reason, "turn that off in Boomi and import again")
    if component.subtype == "database":
        parts = [body.get(name, "").strip() for name in ("host", "port", "dbname", "additional")]
        form = body.get("urlFormat") or "//{0}:{1}/{2}{3}"
        url = re.sub(r"\{([0-3])\}", lambda slot: parts[int(slot[1])], form)
        driver = f"{body.get('driverId', '')} {body.get('className', '')}"
        return _parse(url, driver, body.get("username", ""), "")
    fields = generic_fields(body)
    url = fields.get("url", "") + "".join(
        f";{item.get('key')}={item.get('value', '')}"
        for item in body.findall(".//customProperties/*")
        if item.get("encrypted") != "true"
    )
    return _parse(url, *(fields.get(name, "") for name in ("className", "username", "schemaName")))


def _parse(url: str, driver: str, user: str, schema: str) -> Database:
    protocol = re.match(r"\s*jdbc:((?:jtds:|aws-wrapper:)?\w+)", url)
    vendor = (protocol[1] if protocol else driver).lower()
    scheme = next((scheme for word, scheme in _SCHEMES.items() if word in vendor), "")
    if protocol and not scheme:
        raise UntranslatableError(
            f"the `sql` connector does not support {vendor} databases",
            "use a Singer tap or target, or the database's HTTP API",
        )
    options = {name.lower(): value.strip("{} ") for name, value in _OPTION.findall(url)}
    match = _SERVER.search(re.split(r"[;?]", url.strip(), maxsplit=1)[0])
    server = match.groupdict("") if match else {}
    if server.get("instance"):
        options["instance"] = ""
    if server.get("mark") == ":":
        options["sid"] = ""
    host = server.get("host") or options.get("servername") or options.get("host", "")
    host = host if re.fullmatch(r"[\w.:\[\]-]+", host) else ""
    port = server.get("port") or options.get("portnumber") or options.get("port", "")
    if not port and options.keys() & {"instance", "instancename"}:
        host = ""  # The default port would lead to another instance.
    port = port or ("1521" if scheme == "oracle" else "")
    database = next(filter(None, map(options.get, _DATABASE_OPTIONS)), "")
    database = database or unquote(server.get("database", ""))
    if scheme in {"mysql", "mariadb"}:
        database, schema = schema or database, ""
    user = user or options.get("user", "")
    notes = [] if scheme else ["the driver is unknown, so check the scheme of `url`"]
    if ignored := [name for name in _SIGNIFICANT_OPTIONS if name in options]:
        notes.append(f"check these JDBC options, which have no effect: {', '.join(ignored)}")
    elif options.keys() - {*_TLS_OPTIONS, *_DATABASE_OPTIONS}:
        notes.append("JDBC options other than the address and TLS have no effect")
    tls = _tls_mode(options)
    if not tls and scheme != "postgresql":
        notes.append("set `tls` or `ca` unless the server has a publicly trusted certificate")
    address = (host or f"{FILL_IN}.invalid") + (f":{port}" if port.isdecimal() else "")
    user, database = (quote(part or FILL_IN, safe="") for part in (user, database))
    url = f"{scheme or 'postgresql'}://{user}@{address}/{database}"
    return Database(scheme, url, tls, schema or options.get("currentschema", ""), tuple(notes))


def _tls_mode(options: dict[str, str]) -> str:
    value = next(filter(None, map(options.get, _TLS_OPTIONS)), "").lower()
    trusts_any = (
        options.get("trustservercertificate", "").lower() == "true"
        or options.get("verifyservercertificate", "").lower() == "false"
    )
    return _TLS.get(value, "require" if trusts_any else "verify" if value else "")
