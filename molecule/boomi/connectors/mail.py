"""Translate the Mail and Mail (IMAP) connectors."""

import urllib.parse
from typing import Final

from molecule.boomi.connectors import web_connections
from molecule.boomi.connectors.binary_content import wants_bytes
from molecule.boomi.connectors.call import EMPTY, Call, Result, constant, set_step, text, user_of
from molecule.boomi.connectors.connection_model import (
    UNKNOWN_HOST,
    Connection,
    host,
    number_or,
    password_name,
    register,
)
from molecule.boomi.export_reader import Component
from molecule.boomi.jsonata_text import literal, quote
from molecule.boomi.translation import (
    Items,
    Step,
    UntranslatableError,
    child,
    generic_fields,
    is_set,
    refuse_other_options,
)

_RECEIVE_HINT: Final = "use the `mail` trigger or `mail.fetch`"
_CONTENT: Final = "${$as_text($)}"
_HTML_CONTENT: Final = "${$raw($as_text($))}"


def connection(component: Component, name: str) -> Connection:
    body, fields = component.body, generic_fields(component.body)
    result = Connection("mail", {}, notes=["TLS is required unless you set `tls: off`"])
    if component.subtype == "mail":
        body.get("usetls")
        user = user_of(body) if is_set(body.get("usesmtpauth")) else ""
        scheme = "smtps" if is_set(body.get("usessl")) else "smtp"
        result.settings["smtp"] = _url(scheme, user, body.get("host"), body.get("port", "25"))
    for side, protocol in (("outbound", "smtp"), ("inbound", "imap")) if fields else ():
        fields.get(f"{side}Password")
        scheme = protocol + "s" * (fields.get(f"{side}ConnectionSecurity") == "SSL_TLS")
        is_anonymous = fields.get(f"{side}UseAuthentication") == "false"
        user = "" if is_anonymous else fields.get(f"{side}Username", "")
        if (server := fields.get(f"{side}Host")) or side == "outbound":
            result.settings[protocol] = _url(scheme, user, server, fields.get(f"{side}Port"))
        if fields.get(f"{side}AuthType") == f"OAUTH2_{side.upper()}":
            grant = child(body, f"field[@id='{side}OAuth2Options']/*")
            result.settings |= web_connections.oauth2(grant, name)
    if "auth" not in result.settings and any("@" in url for url in result.settings.values()):
        result.settings["password"] = password_name(name)
    return result


def operation(call: Call) -> Result:
    if call.options.tag == "MailSendAction":
        return _legacy_send(call)
    if call.verb == "SEND":
        return _send(call)
    if not call.is_start or (call.options.tag != "MailGetAction" and call.verb != "RECEIVE"):
        raise UntranslatableError("mail is moved, or read after the Start shape", _RECEIVE_HINT)
    return _receive(call)


def _url(scheme: str, user: str, server: str | None, port: str | None) -> str:
    login = f"{urllib.parse.quote(user, safe='')}@" if user else ""
    return f"{scheme}://{login}{host(server)}" + (f":{port}" if number_or(port, 0) else "")


def _envelope(call: Call, defaults: dict[str, str], subject: str) -> Step:
    name = call.connect(connection(call.component, call.name))
    step: Step = {"type": "mail.send", "connection": name}
    for field, default in defaults.items():
        addresses = call.setting(f"{field}Address", default)
        if (fixed := constant(addresses)) is None:
            step[field] = text(addresses if field == "from" else f'$split({addresses}, ";")')
        elif fixed:
            step[field] = literal(fixed.strip("; ").replace(";", ","))
    if "from" not in step or not step.keys() & {"to", "cc", "bcc"}:
        raise UntranslatableError("the mail has no sender or no recipient", "use `mail.send`")
    return step | {"subject": text(call.setting("subject", subject))}


def _legacy_send(call: Call) -> Result:
    options = call.options
    refuse_other_options(
        options.attrib, "bodyContentType dataContentType disposition from subject to"
    )
    addresses = {field: options.get(field, "") for field in ("from", "to")}
    step = _envelope(call, addresses, options.get("subject", ""))
    body, name = call.setting("body"), call.setting("filename")
    data_type, body_type = options.get("dataContentType"), options.get("bodyContentType")
    if options.get("disposition") == "inline":
        step |= {"html": _HTML_CONTENT} if data_type == "text/html" else {"text": _CONTENT}
        return Result([step], call.values.state.parsed, keeps_count=True)
    step |= {"html": f"${{$raw({body})}}"} if body_type == "text/html" else {"text": text(body)}
    generated = '$millis() & ".dat"'
    name = generated if name == EMPTY else f"$or_default({name}, {generated})"
    step["attachments"] = [{"name": text(name), "media_type": literal(data_type or "text/plain")}]
    as_text: Items = [{"type": "map", "to": "$as_text($)"}] if call.values.state.parsed else []
    return Result([*as_text, step], keeps_count=True)


def _send(call: Call) -> Result:
    fields = call.fields
    refuse_other_options(
        fields, "fromAddress toAddress ccAddress bccAddress subject indexName aliasName"
    )
    addresses = {field: fields.get(f"{field}Address", "") for field in ("from", "to", "cc", "bcc")}
    step = _envelope(call, addresses, fields.get("subject", ""))
    items: Items = [step | {"text": _CONTENT}]
    if (content_type := call.setting("contentType")) != EMPTY:
        is_html = f'$contains($lowercase({content_type}), "html")'
        items = [
            {"id": "html", **step, "when": is_html, "html": _HTML_CONTENT},
            step | {"when": f"$not({is_html})", "text": _CONTENT},
        ]
    return Result(items + call.no_output())


def _receive(call: Call) -> Result:
    refuse_other_options(call.fields, "deleteFromServer indexName aliasName")
    trigger: Step = {"type": "mail"}
    account = connection(call.component, call.name)
    if "imap" not in account.settings:
        user = user_of(call.component.body) or call.name
        settings = {
            "imap": _url("imaps", user, UNKNOWN_HOST, ""),
            "password": password_name(call.name),
        }
        account = Connection("mail", settings, notes=["mail is read over IMAP, not POP3"])
    for condition in call.options.iter("ConnectorFilterExpression"):
        field = condition.get("expressionField"), condition.get("expressionOperator")
        value = constant(call.parameter(condition.get("key")))
        if field == ("fromFolder", "EQUAL_TO") and value:
            trigger["folder"] = value
        elif (field, value) != (("read", "EQUAL_TO"), "false"):
            raise UntranslatableError(f"mail is selected by {field[0]}", _RECEIVE_HINT)
    if call.options.get("fromAddress"):
        raise UntranslatableError("mail is selected by its sender", _RECEIVE_HINT)
    trigger["connection"] = register(call.translation, call.component.id, account)
    call.values.review(
        "each unread email starts one execution, and is marked as read but never deleted",
        "set `move_to` to empty the folder",
    )
    tracked = {"subject": "subject", "messageId": "id", "attachmentsCount": "$count(attachments)"}
    tracked |= {"fromAddress": "from.address", "toAddress": f"$join(to.address, {quote(';')})"}
    content = {"type": "map", "to": "$or_default(text, $as_text(html))"}
    if call.options.get("disposition") == "attachment":
        format_ = "bytes" if wants_bytes(call.values, call.action) else "text"
        content = {"type": "split", "format": format_, "from": "attachments"}
    return Result([*set_step(call.track(tracked)), content], trigger=trigger)
