"""Runs a real WooCommerce, from the plug-in's folder that MOLECULE_TEST_WOOCOMMERCE names."""

import os
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

import pytest

from tests.applications.mock_peer import hmac_sha256
from tests.connectors import programs
from tests.connectors.http.sync import wordpress_server
from tests.tidy.source import ROOT

KEY: Final = "ck_test"
SECRET: Final = "cs_a_test_only_word"
_WORDPRESS: Final = ROOT / ".servers/wordpress/usr/share/wordpress"


class WooCommerce:
    """The administrator's client. The REST API also accepts `KEY` and `SECRET`."""

    def __init__(self, site: wordpress_server.WordPress) -> None:
        self.site, self.url = site, site.site

    async def call(self, method: str, path: str, /, **body: Any) -> Any:
        """Send a request to the REST API, such as `call("POST", "/products", name="Pot")`."""
        return await self.site.request(method, path, "wc/v3", **body)


@asynccontextmanager
async def running(folder: Path) -> AsyncIterator[WooCommerce]:
    """Run an empty store that calculates taxes, and whose time zone is not UTC."""
    if not (plugin := os.environ.get("MOLECULE_TEST_WOOCOMMERCE")):
        pytest.skip("no WooCommerce is configured; set MOLECULE_TEST_WOOCOMMERCE")
    if not (_WORDPRESS.exists() and programs.path_of("php")):
        pytest.skip("run `./dev servers --system php-cli php-mysql wordpress-newest`")
    for name in ("plugins", "mu-plugins"):
        (folder / name).mkdir()
    (folder / "plugins/woocommerce").symlink_to(Path(plugin).resolve())
    shutil.copy(Path(__file__).with_suffix(".php"), folder / "mu-plugins")
    async with wordpress_server.running(folder, _WORDPRESS.resolve()) as site:
        store = WooCommerce(site)
        await site.request("POST", "/settings", timezone="America/Sao_Paulo")
        await store.call("PUT", "/settings/general/woocommerce_calc_taxes", value="yes")
        await site.rows(
            "INSERT INTO wp_woocommerce_api_keys (user_id, permissions, consumer_key, "
            f"consumer_secret, truncated_key) VALUES (1, 'read_write', "
            f"'{hmac_sha256('wc-api', KEY.encode())}', '{SECRET}', 'test')"
        )
        yield store
