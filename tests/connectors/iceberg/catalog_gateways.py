"""Gateways that give SeaweedFS's REST catalog the logins and limits of other catalogs."""

import hashlib
import hmac
import json
import re
from typing import Any

import aiohttp
from aiohttp import web
from joserfc import jwk, jwt

from tests.connectors.iceberg_lakes import opened, rest_settings
from tests.connectors.seaweedfs_server import KEY, SECRETS, Server

CLIENT_SECRET = "a:client&secret"


class Gateway:
    def __init__(self, server: Server) -> None:
        self.server = server
        self.url = ""
        self.token = "first-token"
        self.logins = 0
        self.overrides: dict[str, Any] = {}
        self.requests: list[str] = []
        self.commit_status = 0
        """The status that replaces the response to the next commit, after it is applied."""

    def client(self, secret: str = "first-token", **more: Any) -> Any:
        settings = rest_settings(self.server, catalog_credential="login")
        return opened(settings | {"catalog": self.url} | more, login=secret)

    async def handle(self, request: web.BaseRequest) -> web.Response:
        self.requests.append(request.path_qs)
        if request.path == "/v1/oauth/tokens":
            self.logins += 1
            assert "Authorization" not in request.headers
            if error := self.login_error(await request.post()):
                return web.json_response({"error": error}, status=401)
            token = {"access_token": self.token, "token_type": "bearer", "expires_in": 3600}
            return web.json_response(token)
        body = await request.read()
        if not self.accepts(request, body):
            return web.Response(status=401)
        if request.path == "/v1/config":
            return web.json_response({"defaults": {}, "overrides": self.overrides})
        status, content = await self.respond(request, body)
        if b"add-snapshot" in body and self.commit_status:
            status, content, self.commit_status = self.commit_status, b"", 0
        return web.Response(status=status, body=content)

    def login_error(self, form: Any) -> str | None:
        return None if form["client_secret"] == CLIENT_SECRET else "invalid_client"

    def accepts(self, request: web.BaseRequest, body: bytes) -> bool:
        return request.headers.get("Authorization") == f"Bearer {self.token}"

    async def respond(self, request: web.BaseRequest, body: bytes) -> tuple[int, bytes]:
        url = self.server.catalog + request.path_qs
        async with aiohttp.request(request.method, url, data=body) as response:
            return response.status, await response.read()


class Horizon(Gateway):
    """Takes a secret without a client ID."""

    def login_error(self, form: Any) -> str | None:
        expected = {
            "grant_type": "client_credentials",
            "client_secret": "pat",
            "scope": "session:role:R",
        }
        return None if dict(form) == expected else "invalid_client"


class BigLake(Gateway):
    """Takes a service account's assertion, and needs a project header."""

    def __init__(self, server: Server) -> None:
        super().__init__(server)
        self.key = jwk.RSAKey.generate_key(2048)
        pem = self.key.as_pem(private=True).decode()
        self.key_file = json.dumps({"client_email": "loader@example.com", "private_key": pem})

    def login_error(self, form: Any) -> str | None:
        claims = jwt.decode(form["assertion"], self.key).claims
        is_valid = claims["iss"] == "loader@example.com" and "cloud-platform" in claims["scope"]
        return None if is_valid else "invalid_grant"

    def accepts(self, request: web.BaseRequest, body: bytes) -> bool:
        return super().accepts(request, body) and "x-goog-user-project" in request.headers


class Polaris(Gateway):
    """Needs a role as the scope, and vends credentials on request."""

    expired_grants = 0
    """The number of further responses whose credentials the store refuses."""
    grants = 0

    def login_error(self, form: Any) -> str | None:
        return super().login_error(form) if "PRINCIPAL_ROLE:" in form["scope"] else "invalid_scope"

    async def respond(self, request: web.BaseRequest, body: bytes) -> tuple[int, bytes]:
        status, content = await super().respond(request, body)
        if "X-Iceberg-Access-Delegation" not in request.headers or b'"metadata"' not in content:
            return status, content
        table = json.loads(content)
        secret = SECRETS["env:WRONG" if self.expired_grants > 0 else "env:S3_SECRET"]
        self.expired_grants -= 1
        self.grants += 1
        config = {"s3.access-key-id": KEY, "s3.secret-access-key": secret, "s3.endpoint": self.url}
        table["config"] = {"py-io-impl": "no.such.Class"}
        table["storage-credentials"] = [
            {"prefix": "s3://", "config": config | {"s3.access-key-id": "another"}},
            {"prefix": table["metadata"]["location"], "config": config},
        ]
        return status, json.dumps(table).encode()


class Glue(Gateway):
    """Verifies SigV4, and refuses a creation that is staged or has no location."""

    def accepts(self, request: web.BaseRequest, body: bytes) -> bool:
        fields = dict(re.findall(r"(\w+)=([^,]+)", request.headers["Authorization"]))
        names, moment = fields["SignedHeaders"], request.headers["X-Amz-Date"]
        headers = "".join(f"{name}:{request.headers[name]}\n" for name in names.split(";"))
        path, _, query = request.raw_path.partition("?")
        parts = (request.method, path, query, headers, names, hashlib.sha256(body).hexdigest())
        digest = hashlib.sha256("\n".join(parts).encode()).hexdigest()
        scope = f"{moment[:8]}/us-east-1/glue/aws4_request"
        signature = f"AWS4{SECRETS['env:S3_SECRET']}".encode()
        for text in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{moment}\n{scope}\n{digest}"):
            signature = hmac.digest(signature, text.encode(), "sha256")
        is_signed = (fields["Credential"], fields["Signature"]) == (
            f"{KEY}/{scope}",
            signature.hex(),
        )
        return is_signed and "X-Amz-Security-Token" not in request.headers

    async def respond(self, request: web.BaseRequest, body: bytes) -> tuple[int, bytes]:
        if request.method == "POST" and request.path.endswith("/tables"):
            table = json.loads(body)
            if table["stage-create"] or not table.get("location"):
                return 400, b""
        return await super().respond(request, body)
