"""Serve SCIM requests by reading resources from the node process and sending changes to it.

Filters and patches are evaluated here, in threads, so that they never delay a node's heartbeats.

A filter is fast if it requires an `id`, `externalId`, `userName` or group name with `eq`. A
discarded standard attribute, such as `manager`, has no value in it.
"""

import asyncio
import secrets
from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, Final
from weakref import WeakValueDictionary

import orjson
from pydantic import ValidationError
from scim2_models import Error, ResponseParameters, SCIMException, ScimFilter
from scim2_models.path import Comparison, LogicalExpr
from starlette.requests import Request
from starlette.responses import Response

from molecule.api.http import bodies
from molecule.api.http.api_context import ApiContext
from molecule.api.http.problem_details import MethodNotAllowed
from molecule.api.scim import conversion, schema
from molecule.api.scim.responses import BASE_PATH, error_response, list_response, scim_response
from molecule.api.scim.schema import COLLECTIONS, Collection, Group, User
from molecule.model.errors import Conflict, NotFound, Unavailable
from molecule.model.operations.access import scim
from molecule.model.operations.access.scim import StoreArguments, StoredResource

_ATTEMPTS_MAX: Final = 8
_ID_BYTES: Final = 12
_START_INDEX_MAX: Final = 2**31

_locks: Final[WeakValueDictionary[str, asyncio.Lock]] = WeakValueDictionary()
"""Queues this gateway's changes to one resource, which would otherwise conflict."""


async def respond(api: ApiContext, request: Request) -> Response:
    """Serve one request. Raises `MoleculeError`."""
    try:
        with schema.POLICY:
            return await _ScimRequest(api, request).route()
    except SCIMException as error:
        return error_response(error.status, error.detail, error.scim_type)
    except ValidationError as error:
        first = Error.from_validation_errors(error)[0]
        return error_response(HTTPStatus.BAD_REQUEST, first.detail or "", first.scim_type)


class _ScimRequest:
    def __init__(self, api: ApiContext, request: Request) -> None:
        self._api, self._request = api, request
        self._base_url = str(request.base_url).rstrip("/") + BASE_PATH
        self._query = dict(request.query_params)
        self._shown = ResponseParameters[User | Group].model_validate(self._query)

    async def route(self) -> Response:
        path, _, name = self._request.path_params["path"].strip("/").partition("/")
        collection = COLLECTIONS.get(path)
        if path == ".search" or (collection and name == ".search"):
            self._allow("POST")
            searched = [collection] if collection else list(COLLECTIONS.values())
            return await self._search(searched, await self._body())
        if collection is None:
            return self._describe(path, name)
        if not name:
            if self._allow("GET", "POST") == "GET":
                return await self._search([collection], self._query)
            return await self._create(collection)
        if self._allow("GET", "PUT", "PATCH", "DELETE") == "GET":
            stored = await self._get(collection, name, members=_shows_members(self._shown))
            return await self._show(collection, stored)
        return await self._change_with_retries(collection, name)

    def _allow(self, *methods: str) -> str:
        method, allowed = self._request.method, ", ".join(methods)
        if method not in methods:
            raise MethodNotAllowed(f"{method} is not allowed here; use {allowed}", allowed=allowed)
        return method

    async def _body(self) -> Any:
        limits = self._api.limits
        limit, allowed = "submission_body_bytes_max", limits.submission_body_bytes_max
        return bodies.parse(
            await bodies.receive(self._request, limits=limits, limit=limit, allowed=allowed)
        )

    def _describe(self, path: str, name: str) -> Response:
        if path == "ServiceProviderConfig":
            self._allow("GET")
            return scim_response(schema.SERVICE_PROVIDER_CONFIG)
        described = [each for each in schema.DESCRIPTIONS.get(path, ()) if name in ("", each["id"])]
        if not described:
            raise NotFound(f"nothing is served at this path; see {BASE_PATH}/ResourceTypes")
        self._allow("GET")
        if name:
            return scim_response(described[0])
        return list_response(described, total=len(described))

    async def _find(self, name: str, **query: object) -> tuple[list[StoredResource], int]:
        strings = {key: str(value).lower() for key, value in query.items()}
        reply = await self._api.fetch(
            self._request, scim.FIND_RESOURCES, name=name, query=strings, fresh=True
        )
        page = orjson.loads(reply.json)
        return page["resources"], page["total"]

    async def _get(self, collection: Collection, name: str, *, members: bool) -> StoredResource:
        resources, _ = await self._find(f"{collection.path}/{name}", members=members)
        if not resources:
            raise NotFound(f"there is no {collection.model.__name__.lower()} with the id {name}")
        return resources[0]

    async def _show(self, collection: Collection, stored: StoredResource) -> Response:
        return scim_response((await self._documents(collection, [stored], self._shown))[0])

    async def _documents(
        self, collection: Collection, page: Sequence[StoredResource], shown: ResponseParameters[Any]
    ) -> list[dict[str, Any]]:
        documents = (
            conversion.to_document(collection, each, self._base_url, shown) for each in page
        )
        return await asyncio.to_thread(lambda: list(documents))

    async def _search(self, collections: Sequence[Collection], parameters: Any) -> Response:
        search = await asyncio.to_thread(schema.Search.model_validate, parameters)
        start = min(search.start_index or 1, _START_INDEX_MAX)
        size = scim.PAGE_SIZE_MAX if search.count is None else min(search.count, scim.PAGE_SIZE_MAX)
        members = _shows_members(search) or "members" in (search.filter or "").lower()
        documents: list[dict[str, Any]] = []
        total = 0
        for collection in collections:
            skip, count = max(0, start - 1 - total), size - len(documents)
            if search.filter is None:
                page, matched = await self._find(
                    collection.path, skip=skip, count=count, members=members
                )
            else:
                matches = await self._filter(collection, search.filter, members=members)
                page, matched = matches[skip : skip + count], len(matches)
            documents += await self._documents(collection, page, search)
            total += matched
        return list_response(documents, total=total, start=start)

    async def _filter(
        self, collection: Collection, condition: ScimFilter[Any], *, members: bool
    ) -> list[StoredResource]:
        def select(page: Sequence[StoredResource]) -> list[StoredResource]:
            return [
                each
                for each in page
                if condition.match(conversion.to_model(collection, each, self._base_url))
            ]

        matches: list[StoredResource] = []
        key, skip, total = _required_key(collection, condition), 0, 1
        while skip < total:
            page, total = await self._find(collection.path, key=key, skip=skip, members=members)
            matches += await asyncio.to_thread(select, page)
            skip += scim.PAGE_SIZE_MAX
        return matches

    async def _create(self, collection: Collection) -> Response:
        change = await asyncio.to_thread(
            conversion.replacement, collection, None, await self._body()
        )
        path = f"{collection.path}/{secrets.token_hex(_ID_BYTES)}"
        response = await self._show(collection, await self._store(path, change))
        response.status_code = HTTPStatus.CREATED
        response.headers["location"] = f"{self._base_url}/{path}"
        return response

    async def _change_with_retries(self, collection: Collection, name: str) -> Response:
        body = None if self._request.method == "DELETE" else await self._body()
        async with _locks.setdefault(name, asyncio.Lock()):
            for _ in range(_ATTEMPTS_MAX):
                try:
                    return await self._change(collection, name, body)
                except Conflict as error:
                    if error.code != Conflict.code:
                        raise
                    reason = error.message
        # Providers read 409 as a duplicate name, and would not retry.
        raise Unavailable(reason)

    async def _change(self, collection: Collection, name: str, body: Any) -> Response:
        old, path = await self._get(collection, name, members=True), f"{collection.path}/{name}"
        if self._request.method == "DELETE":
            target = scim.ChangeArguments(
                subject=collection.subject(old["attributes"]), expected_version=old["version"]
            )
            await self._api.act(self._request, scim.DELETE_RESOURCE, path, target)
            return Response(status_code=HTTPStatus.NO_CONTENT)
        if self._request.method == "PUT":
            change = await asyncio.to_thread(conversion.replacement, collection, old, body)
            return await self._show(collection, await self._store(path, change))
        change = await asyncio.to_thread(conversion.patched, collection, old, body, self._base_url)
        stored = await self._store(path, change)
        if collection.model is Group and not self._shown.attributes:
            return Response(status_code=HTTPStatus.NO_CONTENT)  # The member list may be long.
        return await self._show(collection, stored)

    async def _store(self, path: str, change: StoreArguments) -> StoredResource:
        response = await self._api.act(self._request, scim.STORE_RESOURCE, path, change)
        stored: StoredResource = orjson.loads(response.body)
        return stored


def _shows_members(shown: ResponseParameters[Any]) -> bool:
    return "members" not in map(str, shown.excluded_attributes or ())


def _required_key(collection: Collection, condition: ScimFilter[Any]) -> str:
    """Return an id or name that every match of the filter has, or an empty string."""
    root, keys = condition.ast, ("id", "externalid", collection.name_attribute.lower())
    for term in root.terms if isinstance(root, LogicalExpr) and root.op == "and" else (root,):
        if isinstance(term, Comparison) and term.op == "eq" and str(term.attr_path).lower() in keys:
            return term.value if isinstance(term.value, str) else ""
    return ""
