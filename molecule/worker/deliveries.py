"""Deliver notifications through the connection of an environment's notification route.

Each message uses a new client, so it has the current credential and delays no call of a process.
Connection gates do not apply, because operators must be notified that a target system is down.
"""

import asyncio
import contextlib
from collections.abc import Sequence
from functools import partial
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import urlsplit

import orjson

from molecule.cluster import notice_messages
from molecule.component.contract import CallContext
from molecule.connectors import mail_message
from molecule.connectors.http import Http
from molecule.connectors.mail import Envelope, Mail
from molecule.connectors.mail_message import Letter
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.ids import EffectKey
from molecule.model.notices import Notice
from molecule.model.routes import Route
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker import notice_texts
from molecule.worker.packages import Packages

_TOLD_MAX: Final = 200
_EVENTS: Final = "/v2/enqueue"


async def deliver(order: w.TestConnection, packages: Packages, *, within_s: float) -> str:
    """Send the message and return the receiver's response; raises an error if delivery fails."""
    said = order.delivery
    route, connection = packages.route(order.environment, said.route)
    credentials = packages.credentials
    secret = partial(credentials.value, order.environment, connection.name)
    client: Any = connection.client(secret)
    notices = [notice_messages.notice(one) for one in said.notices]
    deadline = asyncio.get_running_loop().time() + within_s
    call = CallContext(EffectKey(said.key), within_s, deadline, lambda: None)
    try:
        await client.open()
        if route.by == "mail":
            return await _mail(client, route, notices, call, at_ms=said.at_ms)
        value = secret(route.credential) if route.credential else ""
        if value and route.by != "pagerduty":
            # Servers echo the path in their errors without the base URL, so redact the path alone
            # too.
            credentials.redactor.learn(route.credential, _path(client, value).strip("/"))
        return await _post(client, route, notices, call, value, part=said.part)
    finally:
        with contextlib.suppress(Exception):
            await client.close()


async def _mail(
    client: Mail, route: Route, notices: Sequence[Notice], call: CallContext, *, at_ms: int
) -> str:
    sender, *_ = mail_message.addresses(route.sender, "from")
    people = mail_message.addresses(list(route.to), "to")
    content = mail_message.written(
        Letter(
            sender=sender,
            to=people,
            subject=_one_line(notice_texts.headline(notices)),
            at_ms=at_ms,
            text=notice_texts.plain(notices),
        )
    )
    own = f"Message-ID: <{call.effect_key}@{sender.domain}>\r\n".encode()
    envelope = Envelope(sender.addr_spec, [one.addr_spec for one in people])
    return await client.post(envelope, own + content, call)


def _one_line(text: str) -> str:
    return "".join(letter if letter.isprintable() else " " for letter in text)


async def _post(
    client: Http,
    route: Route,
    notices: Sequence[Notice],
    call: CallContext,
    value: str,
    *,
    part: str,
) -> str:
    """Post notifications over HTTP; `value` is the route's credential, or empty if it has none."""
    match route.by:
        case "pagerduty":
            path = _EVENTS
            body = notice_texts.pagerduty(notices, routing_key=value, part=part)
        case "slack":
            path, body = _path(client, value), notice_texts.slack(notices)
        case _:
            path = _path(client, value) if value else route.path
            body = notice_texts.whole(notices, key=call.effect_key, route=route.key)
    asked = {
        "method": "POST",
        "path": path,
        "headers": {"Content-Type": "application/json"},
        "content": orjson.dumps(body),
        "redirects": False,
    }
    status, _, answer = await client.send(asked, call)
    host = urlsplit(client.base_url).netloc
    if status in range(200, 300):
        return f"{host} responded with {status}"
    told = " ".join((answer or b"").decode("utf-8", "replace").split())[:_TOLD_MAX]
    later = status == HTTPStatus.TOO_MANY_REQUESTS or status >= HTTPStatus.INTERNAL_SERVER_ERROR
    raise StepError(
        f"{host} responded with {status}: {told}",
        error_class=ErrorClass.TRANSIENT_DEFINITE if later else ErrorClass.PERMANENT,
        error_code=f"http_{status}",
    )


def _path(client: Http, secret: str) -> str:
    """Return the path of a secret URL, which must start with the connection's base URL.

    Users usually paste the whole URL as the credential.
    """
    path = secret.strip().removeprefix(client.base_url)
    if "://" in path:
        raise StepError(
            "the route's credential is a URL that does not start with the base_url of "
            "its connection",
            error_class=ErrorClass.PERMANENT,
            error_code="credential",
        )
    return f"/{path.lstrip('/')}"
