"""List the addresses that a site connects to in order to reach its hub, for firewall rules."""

import asyncio
import socket
from typing import Final

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import dialler
from molecule.hybrid.link.key_store import SITE_PROXY, KeyStore
from molecule.hybrid.link.records import ONLY, UPLINK_DETAILS
from molecule.model.network.report import HubHop
from molecule.model.settings.hub_address import host_and_port

_RESOLVE_S: Final = 3.0


async def hub_hops(context: HybridContext) -> list[HubHop]:
    """Return the hub's addresses, or their proxies. A cluster that is no site has none."""
    from yarl import URL  # Slow to import, and only a site needs it.

    details = context.records.get(UPLINK_DETAILS, ONLY)
    if details is None:
        return []
    setting = await KeyStore(context.records, context.vault).get(SITE_PROXY)
    hops = set()
    for address in details.chosen_addresses or details.addresses:
        if proxy := dialler.select_proxy(setting, address):
            url = URL(proxy.url)
            hops.add((url.host or "", url.port or 0, True))
        else:
            hops.add((*host_and_port(address), False))
    return await asyncio.gather(*(_resolve(*hop) for hop in sorted(hops)))


async def _resolve(host: str, port: int, is_proxy: bool) -> HubHop:  # noqa: FBT001
    try:
        async with asyncio.timeout(_RESOLVE_S):
            loop = asyncio.get_running_loop()
            found = await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except OSError:
        found = []
    addresses = tuple(sorted({str(entry[4][0]) for entry in found}))
    return HubHop(host=host, port=port, is_proxy=is_proxy, addresses=addresses)
