"""Translate database connections, their Connector shapes, and the SQL of Program Command."""

from xml.etree.ElementTree import Element

from molecule.boomi.connectors import databases_legacy, databases_v2
from molecule.boomi.connectors.connection_model import Connection, password_name
from molecule.boomi.export_reader import Component
from molecule.boomi.sql import jdbc, sql_statements
from molecule.boomi.sql.sql_lookups import lookup
from molecule.boomi.translation import Items, PathState, Step, UntranslatableError, child, is_set
from molecule.boomi.values import Values

__all__ = ["action", "connection", "handles", "lookup", "program_command"]


def handles(subtype: str) -> bool:
    return subtype == "database" or "-dbv2" in subtype


def connection(component: Component, name: str) -> Connection:
    database = jdbc.read(component)
    settings = {"url": database.url, "password": password_name(name)}
    settings |= {"tls": database.tls} if database.tls else {}
    return Connection("sql", settings, notes=list(database.notes))


def action(options: Element, values: Values) -> tuple[Items, PathState]:
    """Return the steps of a `connectoraction`, and the state after them."""
    component = values.translation.require(options.get("connectionId"), "connection")
    operation = values.translation.require(options.get("operationId"), "operation").body
    if operation.find("Archiving[@enabled='true']") is not None:
        raise UntranslatableError("the operation archives documents", "add a `file.write` step")
    if is_set(operation.get("returnApplicationErrors")):
        values.review(
            "a database error fails the document, but Boomi outputs an error response",
            "use `try` or `on_error` if later steps handle that response",
        )
    configuration = child(operation, "Configuration/*")
    parameters = {item.get("elementToSetId", ""): item for item in options.findall("parameters/*")}
    if len(parameters) != len(options.findall("parameters/*")):
        raise UntranslatableError("several parameters set one element", sql_statements.HINT)
    is_legacy = configuration.tag.startswith("Database")
    translate = databases_legacy.translate if is_legacy else databases_v2.translate
    steps, state = translate(configuration, parameters, jdbc.read(component), values)
    prefix = f"connector.{component.subtype}."
    unused = [
        *(item.get("elementToSetName", key) for key, item in parameters.items()),
        *(item.get("key", "") for item in options.findall("dynamicProperties/*")),
        *sorted(name for name in values.state.properties if name.startswith(prefix)),
        *(["credentials"] if is_set(options.get("allowDynamicCredentials")) else []),
    ]
    if unused:
        reason = f"these parameters have no translation: {', '.join(unused)}"
        raise UntranslatableError(reason, sql_statements.HINT)
    return [_connected(steps[0], component, values), *steps[1:]], state


def program_command(options: Element, values: Values) -> tuple[Items, PathState]:
    """Translate a Program Command that is written like a SQL or stored procedure parameter.

    Boomi's reference does not describe this shape's XML, so any other form is refused.
    """
    commands = [item for item in options.iter() if item.get("connection")]
    settings = [f"{name}={text}".lower() for item in options.iter() for name, text in item.items()]
    if len(commands) != 1 or any("type=sys" in setting for setting in settings):
        raise UntranslatableError(
            "the command is not one SQL statement or stored procedure",
            "use `sql.execute`, or put the program behind an HTTP service",
        )
    runs_once = any("once" in setting and setting.endswith("=true") for setting in settings)
    if values.state.has_unsplit_rows or (runs_once and not values.state.is_single):
        reason = "the command runs once for several documents"
        raise UntranslatableError(reason, "put `combine` and `sql.execute` in a `branch`")
    (command,) = commands
    component = values.translation.require(command.get("connection"), "connection")
    database = jdbc.read(component)
    arguments = [values.parameter(item) for item in command.findall("parameters/*")]
    sql = command.findtext("sqltoexecute") or command.get("sqltoexecute") or ""
    if len(sql.split()) == 1:
        step = sql_statements.call(database, sql.strip(), arguments)
    else:
        step = {"type": "sql.execute"} | sql_statements.statement(sql, [("", a) for a in arguments])
    values.review("Boomi does not document this shape's XML", "compare the step with the shape")
    return [_connected(step, component, values)], values.state


def _connected(step: Step, component: Component, values: Values) -> Step:
    if step["type"] in {"sql.insert", "sql.execute", "sql.call"} and "effect" not in step:
        values.review(
            "if a node dies during the statement, it is in doubt until an operator resolves it",
            "set `exactly_once: true`, which needs two tables of its own in the database",
        )
    return {"type": step["type"], "connection": values.translation.names[component.id]} | step
