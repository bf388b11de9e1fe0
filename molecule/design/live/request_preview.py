"""Describe a write for confirmation, and tie the confirmation to exactly that request."""

import base64
import hashlib
import re
import secrets
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Self

from molecule.component.config import Config
from molecule.component.network import optional_text
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import StepNode
from molecule.definition.resources import destinations
from molecule.definition.resources.build_results import Connection
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.codec import lossless_json, payload
from molecule.model.errors import InvalidInput
from molecule.rehearsal.mock_targets import readable

_CONFIRMATION: Final = re.compile(r"([0-9]{1,15})\.([0-9a-f]{16})\.[0-9a-f]{64}")


@dataclass(frozen=True, slots=True)
class Attempt:
    """The time and the unique name of one write, which its preview and its sending share."""

    at_ms: int
    name: str

    @classmethod
    def of(cls, confirmation: str | None) -> Self:
        """Return the attempt that a confirmation belongs to, or a new one."""
        if confirmation is None:
            return cls(time.time_ns() // 1_000_000, secrets.token_hex(8))
        if (match := _CONFIRMATION.fullmatch(confirmation)) is None:
            raise InvalidInput("confirmation: must be the one that came with the request's preview")
        return cls(int(match[1]), match[2])

    def confirmation(
        self, item: PerformRequest, connections: Sequence[Connection], files: Mapping[str, bytes]
    ) -> str:
        """Return a string that differs if the request, its step or its connections differ."""
        request = [item.step.type, item.request.target, item.request.body, item.effect_key]
        digest = hashlib.sha256(payload.encode_value(request))
        settings = [_step_settings(item), *map(_connection_settings, connections)]
        digest.update(lossless_json.dumps(settings))
        if item.block is not None:  # Its statements are computed only while it runs.
            for path in sorted(files):
                digest.update(files[path])
        return f"{self.at_ms}.{self.name}.{digest.hexdigest()}"


def describe(
    item: PerformRequest, connections: Sequence[Connection], *, has_record_key: bool
) -> dict[str, Any]:
    """Return what would be sent, and where. Secrets appear as the names of their credentials."""
    body, connection = item.request.body, connections[0]
    view = {
        "target": item.request.target,
        "destinations": destinations_of(connections),
        "credentials": [name for each in connections for name in each.credentials],
        "headers": {},
        "settings": {},
        "is_transaction": item.block is not None,
        "has_key": has_record_key or _has_ledger_key(item.step),
    }
    if item.block is not None:
        members = [one for one in step_roles.nested(item.step.members) if one.kind == "operation"]
        return view | {"settings": {one.id: _summary(one) for one in members}} | _content(body)
    if not isinstance(body, Mapping):
        return view | _content(body)
    if "base_url" in connection.config and {"method", "path", "headers"} <= body.keys():
        url = connection.config.text("base_url").rstrip("/") + body["path"]
        headers = {**connection.config.text_map("headers"), **body["headers"]}
        headers |= {"Idempotency-Key": item.effect_key, **_credential_header(connection)}
        view |= {"target": f"{body['method']} {url}", "headers": headers}
        return view | _content(body.get("content"))
    # Such an operation takes part of its request from its settings, such as an SQL statement.
    view["settings"] = _step_settings(item)
    if "content" not in body:
        return view | _content(body)
    rest = {name: value for name, value in body.items() if name != "content"}
    return view | {"settings": _step_settings(item) | readable(rest)} | _content(body["content"])


def _has_ledger_key(step: StepNode) -> bool:
    """Return whether the database remembers the records that a step has sent."""
    has_ledger = "exactly_once" in step.spec.fields and step.config.boolean("exactly_once")
    return has_ledger and step.effect_key is not None


def _summary(step: StepNode) -> str:
    settings = _literals(step.config, step.spec.fields)
    subject = settings.get("table") or settings.get("statement") or settings.get("routine") or ""
    return f"{step.type} {subject}".strip()


def destinations_of(connections: Sequence[Connection]) -> list[str]:
    """Return the hosts and folders that the connections send to."""
    used = (each for connection in connections for each in destinations.receivers(connection))
    return [f"{each.name}:{each.port}" if each.port else each.name for each in used]


def _credential_header(connection: Connection) -> dict[str, str]:
    config = connection.config
    auth = config.anything("auth") if "auth" in config else None
    if not isinstance(auth, Mapping) or auth.get("type") == "hmac":
        return {}
    is_key = auth.get("type") == "api_key"
    name = auth.get("header", "X-API-Key" if is_key else "Authorization")
    return {name: f"[credential {optional_text(config, 'credential')}]"}


def _content(content: Any) -> dict[str, Any]:
    """Return the content as text, or in Base64 if it is binary."""
    if content is None:
        return {"content": "", "is_binary": False, "size_bytes": 0}
    data = content if isinstance(content, bytes) else lossless_json.dumps(readable(content))
    try:
        return {"content": data.decode(), "is_binary": False, "size_bytes": len(data)}
    except UnicodeDecodeError:
        return {
            "content": base64.b64encode(data).decode(),
            "is_binary": True,
            "size_bytes": len(data),
        }


def _step_settings(item: PerformRequest) -> dict[str, Any]:
    return _literals(item.step.config, item.step.spec.fields)


def _connection_settings(connection: Connection) -> list[Any]:
    fields = connection.connector.spec.fields
    return [connection.name, connection.connector.type, _literals(connection.config, fields)]


def _literals(config: Config, fields: Iterable[str]) -> dict[str, Any]:
    """Return the settings that are plain data. Expressions have their result in the request."""
    values = {name: config.anything(name) for name in fields if config.has(name)}
    return {name: readable(value) for name, value in values.items() if _is_plain(value)}


def _is_plain(value: Any) -> bool:
    if isinstance(value, Mapping):
        return all(map(_is_plain, value.values()))
    if isinstance(value, list | tuple):
        return all(map(_is_plain, value))
    return value is None or isinstance(value, str | int | float)
