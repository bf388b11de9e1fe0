"""A schema registry on loopback, written from Confluent's API reference."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID

from aiohttp import web


@dataclass
class Registry:
    url: str = ""
    authorization: str | None = None
    outage: int = 0
    """If set, the status of every response, whose body is then a proxy's page."""
    is_incompatible: bool = False
    names_subjects: bool = False
    """Whether the response for an ID has its subject, as in recent versions."""
    has_contexts: bool = False
    schemas: list[dict[str, Any]] = field(default_factory=list)
    subjects: dict[str, list[int]] = field(default_factory=dict)
    requests: list[str] = field(default_factory=list)

    def add(self, subject: str, **body: Any) -> int:
        """Register a schema and return its ID, which all subjects share."""
        if (schema := _stored(body)) not in self.schemas:
            self.schemas.append(schema)
        id_ = self.schemas.index(schema) + 1
        if id_ not in self.subjects.setdefault(subject, []):
            self.subjects[subject].append(id_)
        return id_

    async def handle(self, request: web.Request) -> web.Response:
        self.requests.append(f"{request.method} {request.path}")
        if self.outage:
            return web.Response(status=self.outage, text="<h1>Sorry</h1>")
        body = await request.json() if request.method == "POST" else {}
        is_allowed = request.headers.get("Authorization") == self.authorization
        result = self._route((request.method, *request.url.parts[1:]), body) if is_allowed else 401
        if isinstance(result, int):
            error = {"error_code": result, "message": f"error {result}"}
            return web.json_response(error, status=int(str(result)[:3]))
        return web.json_response(result, content_type="application/vnd.schemaregistry.v1+json")

    def _route(self, route: tuple[str, ...], body: dict[str, Any]) -> Any:
        match route:
            case "GET", "subjects":
                return list(self.subjects)
            case "GET", "schemas", kind, text:
                id_ = int(text) if kind == "ids" else UUID(text).int
                if not 0 < id_ <= len(self.schemas):
                    return 40403
                is_named = self.names_subjects and kind == "ids"
                return self.schemas[id_ - 1] | (
                    {"subject": self._owners(id_)[0]} if is_named else {}
                )
            case "GET", "schemas", "ids", text, "subjects" if self.has_contexts:
                return self._owners(int(text))
            case "GET", "schemas", "guids", text, "ids" if self.has_contexts:
                id_ = UUID(text).int
                return [
                    {"context": _context(one).strip(":") or ".", "id": id_}
                    for one in self._owners(id_)
                ]
            case "GET", "subjects", subject, "versions" if subject in self.subjects:
                return list(range(1, len(self.subjects[subject]) + 1))
            case "POST", "subjects", subject, "versions":
                needed = {
                    _context(subject) + one["subject"] for one in body.get("references") or ()
                }
                if needed - self.subjects.keys():
                    return 42201
                return 409 if self.is_incompatible else _ids(self.add(subject, **body))
            case _, "subjects", subject, *rest:
                return self._version(subject, rest[-1] if rest else "", body)
        return 404

    def _owners(self, id_: int) -> list[str]:
        return [subject for subject, ids in self.subjects.items() if id_ in ids]

    def _version(self, subject: str, wanted: str, body: dict[str, Any]) -> Any:
        if subject not in self.subjects:
            return 40401
        for version, id_ in reversed(list(enumerate(self.subjects[subject], 1))):
            schema = self.schemas[id_ - 1]
            if wanted in ("latest", str(version)) or schema == _stored(body):
                return {"subject": subject, "version": version, **_ids(id_), **schema}
        return 40402 if wanted else 40403


def _context(subject: str) -> str:
    return subject[: subject.rfind(":") + 1]


def _ids(id_: int) -> dict[str, Any]:
    return {"id": id_, "guid": str(UUID(int=id_))}


def _stored(body: dict[str, Any]) -> dict[str, Any]:
    names = ("schema", "schemaType", "references", "ruleSet", "metadata")
    return {name: body[name] for name in names if body.get(name) and body[name] != "AVRO"}


@asynccontextmanager
async def running() -> AsyncIterator[Registry]:
    registry, app = Registry(), web.Application()
    app.router.add_route("*", "/{path:.*}", registry.handle)
    runner = web.AppRunner(app)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        registry.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
        yield registry
    finally:
        await runner.cleanup()
