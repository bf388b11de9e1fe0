"""The parts that all mock applications share: a server, stored records and OAuth2 tokens."""

import base64
import hmac
import itertools
import json
import secrets
import traceback
from abc import abstractmethod
from collections import defaultdict
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from copy import deepcopy
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import unquote_plus

from aiohttp import web

from tests.applications.peer import Peer, Record


class Refusal(Exception):
    """Ends a request with this status and JSON body."""

    def __init__(self, status: int, body: Any = None, headers: Mapping[str, str] | None = None):
        self.response = web.json_response(body, status=status, headers=headers)


class MockPeer(Peer):
    """Keeps its records in `tables`. A subclass writes `handle`, and often extends `insert`."""

    def __init__(self) -> None:
        self.tables: dict[str, list[Record]] = defaultdict(list)
        self.requests: list[str] = []
        self._numbers = itertools.count(1001)
        self._crashes: list[str] = []
        self._writes = 0

    @abstractmethod
    async def handle(self, request: web.BaseRequest) -> Any:
        """Return a response, or the JSON body of a 200, or raise a `Refusal`."""

    def new_id(self, record: str, number: int) -> Any:
        """Return the ID of a new record, in the vendor's form."""
        return number

    def touch(self, record: str, row: Record) -> None:
        """Set what the application sets at each write, such as a change time or a version."""

    def insert(self, record: str, values: Record) -> Record:
        """Store a new record, and return it."""
        row = {self.samples[record].id: self.new_id(record, next(self._numbers))}
        self.tables[record].append(row)
        return self.update(record, row, values)

    def update(self, record: str, row: Record, values: Record) -> Record:
        """Merge the values into a stored record, and return it."""
        _merge(row, deepcopy(values))
        self.touch(record, row)
        self._writes += 1
        return row

    async def state(self) -> Any:
        """Return a value that each write changes, even if it stores the same values again."""
        return self._writes, sum(map(len, self.tables.values()))

    def find(self, record: str, record_id: Any) -> Record | None:
        """Return the stored record with this ID, which may be given as a string."""
        name = self.samples[record].id
        return next((row for row in self.tables[record] if str(row[name]) == str(record_id)), None)

    async def seed(self, record: str, values: list[Record]) -> None:
        for one in values:
            self.insert(record, one)

    async def stored(self, record: str) -> list[Record]:
        return deepcopy(self.tables[record])

    async def edit(self, record: str, record_id: Any, values: Record) -> None:
        row = self.find(record, record_id)
        assert row is not None, record_id
        self.update(record, row, values)

    @asynccontextmanager
    async def running(self, folder: Path) -> AsyncIterator[None]:
        runner = web.ServerRunner(web.Server(self._serve, access_log=None), shutdown_timeout=1)
        await runner.setup()
        try:
            await web.TCPSite(runner, "127.0.0.1", 0).start()
            self.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
            yield
        finally:
            await runner.cleanup()
        assert not self._crashes, self._crashes[0]

    async def _serve(self, request: web.BaseRequest) -> web.StreamResponse:
        self.requests.append(f"{request.method} {request.path_qs}")
        try:
            result = await self.handle(request)
        except Refusal as refusal:
            return refusal.response
        except web.HTTPException:
            raise
        except Exception:  # noqa: BLE001 - `running` fails the test with it
            # The product would retry a 500 for a long time, and hide the peer's bug.
            self._crashes.append(traceback.format_exc())
            return web.json_response({"peer_crashed": self._crashes[-1]}, status=400)
        return result if isinstance(result, web.StreamResponse) else web.json_response(result)


class TokenEndpoint:
    """Issues OAuth2 access tokens to one client. With `refresh_token`, that grant is required."""

    def __init__(
        self, client: str, secret: str, *, refresh_token: str = "", rotates: bool = False
    ) -> None:
        self._client, self._rotates = (client, secret), rotates
        self._refresh_token = refresh_token
        self.tokens: set[str] = set()

    async def grant(self, request: web.BaseRequest, **required: str) -> Record:
        """Answer a token request, whose form must have the `required` fields, such as `scope`."""
        form = await request.post()
        in_header = tuple(map(unquote_plus, basic_login(request)))
        if self._client not in (in_header, (form.get("client_id"), form.get("client_secret"))):
            raise Refusal(401, {"error": "invalid_client"})
        grant = "refresh_token" if self._refresh_token else "client_credentials"
        if any(form.get(k) != value for k, value in {"grant_type": grant, **required}.items()):
            raise Refusal(400, {"error": "invalid_request"})
        if form.get("refresh_token", "") != self._refresh_token:
            raise Refusal(400, {"error": "invalid_grant"})
        answer = self.issue()
        if self._rotates:
            answer["refresh_token"] = self._refresh_token = secrets.token_hex(16)
        return answer

    def issue(self) -> Record:
        """Return a token response, for a grant that the caller has checked."""
        self.tokens.add(token := secrets.token_hex(16))
        return {"access_token": token, "token_type": "Bearer", "expires_in": 3600}

    def accepts(self, request: web.BaseRequest) -> bool:
        """Return whether the request carries an issued bearer token."""
        return bearer_token(request) in self.tokens


def bearer_token(request: web.BaseRequest) -> str:
    scheme, _, token = request.headers.get("Authorization", "").partition(" ")
    return token if scheme == "Bearer" else ""


def basic_login(request: web.BaseRequest) -> tuple[str, str]:
    """Return the user and the password, or two empty strings."""
    scheme, _, encoded = request.headers.get("Authorization", "").partition(" ")
    user, _, password = base64.b64decode(encoded if scheme == "Basic" else "").partition(b":")
    return user.decode(), password.decode()


def now(form: str = "%Y-%m-%dT%H:%M:%SZ") -> str:
    return datetime.now(UTC).strftime(form)


def hmac_sha256(secret: str, content: bytes, encoding: str = "hex") -> str:
    """Return a signature in `hex` or `base64`."""
    digest = hmac.digest(secret.encode(), content, "sha256")
    return digest.hex() if encoding == "hex" else base64.b64encode(digest).decode()


def json_bytes(value: Any) -> bytes:
    return json.dumps(value).encode()


def _merge(row: Record, values: Record) -> None:
    for name, value in values.items():
        if isinstance(value, dict) and isinstance(row.get(name), dict):
            _merge(row[name], value)
        else:
            row[name] = value
