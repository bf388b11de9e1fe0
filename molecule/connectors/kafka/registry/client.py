"""Fetch and register schemas, and cache the results.

Invariant: only the registry's own "not found" raises `NotRegistered`. An outage, a refused
credential or another server's response raises `StepError`, and says nothing about a message.
"""

import asyncio
import math
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from http import HTTPStatus
from importlib import import_module
from typing import Any, Final
from urllib.parse import quote

import orjson

from molecule.connector_base.http.connector import Http
from molecule.connector_base.http.json_api import standalone_call
from molecule.connector_base.support.target_errors import no_answer, refused
from molecule.connectors.kafka.registry.encryption_rules import encryption_rules
from molecule.connectors.kafka.registry.settings import with_own_names
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_MEDIA_TYPE: Final = "application/vnd.schemaregistry.v1+json"
_HEADERS: Final = {"Accept": f"{_MEDIA_TYPE}, application/json", "Content-Type": _MEDIA_TYPE}
_NOT_FOUND: Final = (40401, 40402, 40403)
"""The registry's error codes for an unknown subject, version and schema."""
_NOT_OFFERED: Final = (400, 403, 404, 405, 501)
"""The statuses for a route that the registry lacks, or does not offer to this user."""
_CONTEXT: Final = re.compile(r":\.[^:]*:")
_TIMEOUT_S: Final = 10
_LATEST_CACHED_S: Final = 60
_CACHED_MAX: Final = 1_000
_REFERENCES_MAX: Final = 200
_FIXES: Final = {
    401: "check the connection's registry_auth and registry_credential",
    403: "give the connection's registry user access to the subject",
    409: "make the schema compatible with the subject's earlier versions, or use another `subject`",
    422: "correct the schema, or the subject's mode",
}


class NotRegistered(Exception):
    """The registry has no such subject, version or schema."""


@dataclass(frozen=True, slots=True)
class Registered:
    """A schema. `references` has the name and text of all that it needs, each before its users."""

    format: str
    text: str
    references: tuple[tuple[str, str], ...] = ()

    def check_format(self, format_: str) -> None:
        """Raise `InvalidConfig` if the schema is for another format."""
        if self.format != format_:
            raise InvalidConfig(f"it is for the format {self.format}, not {format_}")


class RegistryClient:
    """The registry of one connection."""

    def __init__(self, http: Http) -> None:
        self._http = http
        self._cache: dict[tuple[str, bytes | None], tuple[float, dict[str, Any]]] = {}
        self._by_id: dict[tuple[int | str, str], Registered] = {}
        self._unencrypted_subjects: set[str] = set()
        self._fetching = asyncio.Lock()

    async def open(self) -> None:
        """Load the certificates and secrets."""
        await asyncio.to_thread(import_module, "aiohttp")  # It would block the event loop.
        try:
            await self._http.open()
        except InvalidConfig as error:
            raise with_own_names(error) from None

    async def close(self) -> None:
        """Close the connections."""
        await self._http.close()

    async def count_subjects(self) -> int:
        """Return the number of subjects that the credential may see."""
        subjects = await self._request("/subjects")
        if not isinstance(subjects, list):
            raise self._unexpected()
        return len(subjects)

    async def by_id(self, id_: int | str, subject: str, format_: str) -> Registered:
        """Return the schema with this number or GUID. `subject` selects the schema context."""
        if known := self._by_id.get((id_, subject)):
            return known
        path = f"/schemas/{'ids' if isinstance(id_, int) else 'guids'}/{id_}"
        # The schema may be registered under another subject than the topic's.
        for query in (f"subject={quote(subject, safe='')}{_form(format_)}", _form(format_)[1:]):
            try:
                entry = await self._cached(f"{path}?{query}", "schema")
            except NotRegistered:
                continue
            if any(rule.is_for_payload for rule in encryption_rules(entry)):
                raise InvalidConfig(
                    "a rule encrypts its messages, and Molecule cannot decrypt them"
                )
            owner = subject
            if entry.get("references") and not entry.get("subject"):
                owner = await self._owner(id_, subject)
            registered = await self._with_references(entry, owner)
            if len(self._by_id) >= _CACHED_MAX:
                self._by_id.clear()
            return self._by_id.setdefault((id_, subject), registered)
        raise NotRegistered(f"the schema registry has no schema with the ID {id_}")

    async def latest(self, subject: str, format_: str) -> tuple[int, Registered]:
        """Return the ID and schema of a subject's newest version, for writing."""
        entry = await self._latest_entry(subject, format_)
        return entry["id"], await self._with_references(entry, subject)

    async def check_unencrypted(self, subject: str, format_: str) -> None:
        """Raise `InvalidConfig` if a subject's newest version requires encryption.

        A pass is remembered, so that a step with its own schema can publish during an outage.
        """
        if subject in self._unencrypted_subjects:
            return
        with suppress(NotRegistered):
            await self._latest_entry(subject, format_)
        if len(self._unencrypted_subjects) >= _CACHED_MAX:
            self._unencrypted_subjects.clear()
        self._unencrypted_subjects.add(subject)

    async def find(
        self, subject: str, schema: Mapping[str, Any], *, may_register: bool
    ) -> tuple[int, int]:
        """Return the ID and version that a schema has in a subject, for writing."""
        path, content = _path(subject), orjson.dumps(schema)
        try:
            entry = await self._cached(path, "id", "version", content=content)
        except NotRegistered:
            if not may_register:
                raise
        else:
            await self._refuse_encryption(entry, subject)
            return entry["id"], entry["version"]
        await self._request(f"{path}/versions", content)
        try:
            return await self.find(subject, schema, may_register=False)
        except NotRegistered:
            message = f"the schema registry does not list the new version of {subject} yet"
            raise no_answer(message, "unreachable", sent=None) from None

    async def _latest_entry(self, subject: str, format_: str) -> dict[str, Any]:
        path = f"{_path(subject)}/versions/latest?deleted=false{_form(format_)}"
        entry = await self._cached(path, "schema", "id", for_s=_LATEST_CACHED_S)
        await self._refuse_encryption(entry, subject)
        return entry

    async def _refuse_encryption(self, entry: dict[str, Any], subject: str) -> None:
        for rule in encryption_rules(entry):
            try:
                schema = await self._with_references(entry, subject)
            except NotRegistered as error:
                raise InvalidConfig(str(error)) from None
            if rule.may_apply(entry, (schema.text, *dict(schema.references).values())):
                raise InvalidConfig(
                    f"its rule {rule.name} requires encryption, which Molecule cannot apply, so "
                    "nothing was published; publish through a client that applies the rule"
                )

    async def _owner(self, id_: int | str, subject: str) -> str:
        """Return a subject in the schema's context. Some responses for a schema name none."""
        if isinstance(id_, int):
            path = f"/schemas/ids/{id_}/subjects?deleted=true&subject={quote(subject, safe='')}"
            owners = await self._optional_list(path)
            return str(owners[0]) if owners else subject
        copies = await self._optional_list(f"/schemas/guids/{id_}/ids")
        contexts = [f":{copy['context'].strip(':')}:" for copy in copies]
        owners = [context.removeprefix(":.:") + subject for context in sorted(contexts, key=len)]
        # Equal schemas share their GUID across contexts, so the topic's subject decides.
        for owner in owners if len(owners) > 1 else ():
            if await self._optional_list(f"{_path(owner)}/versions?deleted=true"):
                return str(owner)
        return str(owners[0]) if owners else subject

    async def _optional_list(self, path: str) -> list[Any]:
        items = await self._request(path, empty_for=_NOT_OFFERED)
        if not isinstance(items, list):
            raise self._unexpected()
        return items

    async def _with_references(self, root: dict[str, Any], subject: str) -> Registered:
        format_ = str(root.get("schemaType") or "avro").lower()
        texts: dict[str, str] = {}
        seen: set[str] = set()

        async def visit(entry: dict[str, Any], parent: str) -> None:
            for reference in entry.get("references") or ():
                if (name := reference["name"]) in seen:
                    continue
                seen.add(name)
                if len(seen) > _REFERENCES_MAX:
                    raise InvalidConfig(f"it has more than {_REFERENCES_MAX} references")
                child = in_context_of(entry.get("subject") or parent, reference["subject"])
                path = f"{_path(child)}/versions/{int(reference['version'])}"
                target = await self._cached(f"{path}?deleted=true{_form(format_)}", "schema")
                await visit(target, child)
                texts[name] = target["schema"]

        await visit(root, subject)
        return Registered(format_, root["schema"], tuple(texts.items()))

    async def _cached(
        self, path: str, *needed: str, content: bytes | None = None, for_s: float = math.inf
    ) -> dict[str, Any]:
        """Return a response with the `needed` fields. Concurrent callers share a success."""
        key, now = (path, content), asyncio.get_running_loop().time

        def is_stale() -> bool:
            return key not in self._cache or self._cache[key][0] <= now()

        if is_stale():
            async with self._fetching:
                if is_stale():
                    entry = await self._request(path, content)
                    if not isinstance(entry, dict) or not entry.keys() >= set(needed):
                        raise self._unexpected()
                    if len(self._cache) >= _CACHED_MAX:
                        del self._cache[next(iter(self._cache))]
                    self._cache[key] = now() + for_s, entry
        return self._cache[key][1]

    async def _request(
        self, path: str, content: bytes | None = None, *, empty_for: tuple[int, ...] = ()
    ) -> Any:
        method, name = "POST" if content else "GET", f"schema registry {self._http.base_url}"
        request = {"method": method, "path": path, "headers": _HEADERS, "content": content}
        call = replace(standalone_call(), timeout_s=_TIMEOUT_S)
        try:
            status, _, body = await self._http.send({**request, "redirects": False}, call)
        except StepError as error:
            if error.error_class is ErrorClass.PERMANENT:
                raise refused(f"{name}: {error.message}", error.error_code) from None
            # Every request may be repeated, so no outcome is in doubt.
            raise no_answer(f"{name}: {error.message}", "unreachable", sent=None) from None
        try:
            parsed = orjson.loads(body or b"")
        except orjson.JSONDecodeError:
            parsed = None
        if status == HTTPStatus.OK:
            return parsed
        if status in empty_for:
            return []
        details = parsed if isinstance(parsed, dict) else {}
        message = f"{name} responded with {status} to {method} {path.partition('?')[0]}"
        if "message" in details:
            message += f": {str(details['message'])[:500]}"
        if status == HTTPStatus.NOT_FOUND and details.get("error_code") in _NOT_FOUND:
            raise NotRegistered(message)
        if status in _FIXES:
            code = "credential" if status < HTTPStatus.NOT_FOUND else "schema_registry"
            raise refused(f"{message}; {_FIXES[status]}", code)
        raise no_answer(message, "unreachable", sent=None)

    def _unexpected(self) -> StepError:
        message = f"{self._http.base_url} did not respond as a schema registry; check registry_url"
        return no_answer(message, "unreachable", sent=None)


def in_context_of(parent: str, subject: str) -> str:
    """Return a referenced subject with its parent's schema context, unless it names its own."""
    context = _CONTEXT.match(parent)
    return context[0] + subject if context and not _CONTEXT.match(subject) else subject


def _path(subject: str) -> str:
    return f"/subjects/{quote(subject, safe='')}"


def _form(format_: str) -> str:
    """Ask for compiled Protobuf. A registry that does not offer it returns the text."""
    return "&format=serialized" if format_ == "protobuf" else ""
