"""A strict OAuth2 server: each refresh token works once, and reusing one revokes them all."""

import asyncio
import secrets
from contextlib import asynccontextmanager

from aiohttp import web


class TokenServer:
    """Serves `/token`, `/introspect` and an API at `/api` that needs a valid access token."""

    def __init__(self):
        self.url = ""
        self.issued = []
        self.refresh_token = self._new_token()
        self.valid = set()
        self.forms = []
        self.reused = []
        self.accepted = []
        self.status = 200
        self.rotates = True
        self.refuses_scope = False
        self.expires_in = 3600
        self.requested = asyncio.Event()
        self.may_respond = asyncio.Event()
        self.may_respond.set()

    def _new_token(self):
        self.issued.append(f"token-{secrets.token_hex(16)}")
        return self.issued[-1]

    def authorize_again(self):
        self.refresh_token = self._new_token()
        return self.refresh_token

    async def token(self, request):
        form = dict(await request.post())
        self.forms.append(form)
        if self.status != 200:
            return web.json_response({"error": "temporarily_unavailable"}, status=self.status)
        if self.refuses_scope and "scope" in form:
            return web.json_response({"error": "invalid_request"}, status=400)
        response = {"token_type": "Bearer", "expires_in": self.expires_in}
        if form["grant_type"] == "refresh_token":
            if form["refresh_token"] != self.refresh_token:
                self.reused.append(form["refresh_token"])
                self.refresh_token = None
                error = {"error": "invalid_grant", "error_description": form["refresh_token"]}
                return web.json_response(error, status=400)
            if self.rotates:
                self.refresh_token = response["refresh_token"] = self._new_token()
        response["access_token"] = self._new_token()
        self.valid.add(response["access_token"])
        self.requested.set()
        await self.may_respond.wait()
        return web.json_response(response)

    async def introspect(self, request):
        is_active = (await request.post())["token"] in self.valid
        return web.json_response({"active": is_active, "email": "shop@example.com"})

    async def api(self, request):
        token = request.headers.get("authorization", "").removeprefix("Bearer ")
        if token not in self.valid:
            return web.json_response({}, status=401)
        if "echo" in request.query:
            return web.json_response({"tokens": [token, self.refresh_token]}, status=400)
        self.accepted.append(token)
        return web.json_response({})


@asynccontextmanager
async def running():
    server = TokenServer()
    app = web.Application()
    app.router.add_post("/token", server.token)
    app.router.add_post("/introspect", server.introspect)
    app.router.add_route("*", "/api", server.api)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        server.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
        yield server
    finally:
        server.may_respond.set()
        await runner.cleanup()
