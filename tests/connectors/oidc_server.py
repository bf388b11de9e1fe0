"""A real OpenID Connect provider (npm `oidc-provider`), and a browser that signs in at it."""

import json
import re
import ssl
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import httpx2
import pytest
from joserfc import jwk, jwt

from molecule.model.settings.oidc_settings import CALLBACK_PATH, OidcSettings
from tests.connectors import certificates, programs

INSTALLED: Final = Path(__file__).parents[2] / ".servers" / "oidc-provider"
AUDIENCE: Final = "molecule-api"
PUBLIC_URL: Final = "https://molecule.example.com"
"""The registered address of the cluster. Tests deliver its redirects to a node themselves."""
SECRET: Final = "a secret: 100%+"
GROUPS: Final = {
    "anna": ["platform", "staff"],
    "ben": ["support"],
    "carl": ["staff"],
    "dora": ["platform"],
    "shop": ["partners"],
}
"""The groups of each user, and of the service `shop`."""
_PAGES_MAX: Final = 15


@dataclass
class OidcServer:
    """A running provider. Any user name is accepted with any password."""

    program: programs.Program

    @property
    def issuer(self) -> str:
        return f"https://127.0.0.1:{self.program.port}"

    def settings(self, **changes: Any) -> OidcSettings:
        """Return the node settings for this provider."""
        folder = self.program.folder
        settings = {
            "issuer": self.issuer,
            "client_id": "molecule",
            "client_secret": f"file:{folder / 'secret'}",
            "ca": str(folder / "ca.pem"),
            "public_url": PUBLIC_URL,
            "audience": AUDIENCE,
            "admin_group": "platform",
            "timeout_ms": 10_000,
        }
        return OidcSettings(**settings | changes)

    def browser(self) -> httpx2.AsyncClient:
        tls = ssl.create_default_context(cafile=self.program.folder / "ca.pem")
        return httpx2.AsyncClient(verify=tls, trust_env=False, timeout=60)

    async def sign_in(self, url: str, user: str) -> dict[str, str]:
        """Submit the provider's forms. Return the query of the redirect to Molecule, if any."""
        async with self.browser() as browser:
            page = await browser.get(url)
            for _ in range(_PAGES_MAX):
                if page.next_request is not None:
                    if str(page.next_request.url).startswith(PUBLIC_URL + CALLBACK_PATH):
                        return dict(page.next_request.url.params)
                    page = await browser.send(page.next_request)
                    continue
                assert page.is_success, page.text
                action = re.search(r'<form[^>]* action="([^"]+)"', page.text)
                if action is None:
                    return {}
                form = dict(re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', page.text))
                page = await browser.post(action[1], data=form | {"login": user, "password": "x"})
        raise AssertionError("the sign-in did not end")

    async def service_token(self) -> str:
        """Return an access token of `shop`, from the client credentials grant."""
        form = {"grant_type": "client_credentials", "resource": PUBLIC_URL}
        async with self.browser() as browser:
            issued = await browser.post(f"{self.issuer}/token", data=form, auth=("shop", "shop"))
        return issued.raise_for_status().json()["access_token"]

    def signed_token(self, user: str, *, algorithm: str = "RS256", **changes: Any) -> str:
        """Return a token signed with the provider's key. A claim that is None is omitted."""
        settings = json.loads((self.program.folder / "settings.json").read_text())
        key = jwk.import_key(settings["jwks"]["keys"][0])
        claims = {"iss": self.issuer, "aud": AUDIENCE, "sub": user, "groups": GROUPS.get(user)}
        claims |= {"exp": int(time.time()) + 3600, **changes}
        present = {name: value for name, value in claims.items() if value is not None}
        return jwt.encode({"alg": algorithm, "kid": key.kid}, present, key, [algorithm])

    async def rotate_key(self) -> None:
        """Restart the provider with a new signing key."""
        await self.program.kill()
        _write_settings(self.program.folder)
        await self.program.start()


@asynccontextmanager
async def running() -> AsyncIterator[OidcServer]:
    """Run a provider, or skip the test if it is not installed."""
    if not (INSTALLED / "node_modules" / "oidc-provider").is_dir():
        pytest.skip("oidc-provider is not installed (./dev servers oidc-provider)")

    def arguments(folder: Path, port: int) -> list[str]:
        certificates.create_files(folder)
        (folder / "secret").write_text(f"{SECRET}\n")
        _write_settings(folder)
        return [str(Path(__file__).with_suffix(".mjs")), str(INSTALLED), str(port)]

    async with programs.running("node", "nodejs", arguments, programs.accepts) as program:
        yield OidcServer(program)


def _write_settings(folder: Path) -> None:
    molecule = {
        "client_id": "molecule",
        "client_secret": SECRET,
        "redirect_uris": [PUBLIC_URL + CALLBACK_PATH],
        "grant_types": ["authorization_code", "urn:ietf:params:oauth:grant-type:device_code"],
    }
    shop = {
        "client_id": "shop",
        "client_secret": "shop",
        "grant_types": ["client_credentials"],
        "response_types": [],
    }
    key = jwk.RSAKey.generate_key(2048, auto_kid=True).as_dict(private=True)
    settings = {"clients": [molecule, shop], "groups": GROUPS, "audience": AUDIENCE}
    (folder / "settings.json").write_text(json.dumps({**settings, "jwks": {"keys": [key]}}))
