"""Keep a hub's link CA and the addresses of its link ports."""

import asyncio
import contextlib
from dataclasses import dataclass
from typing import Final

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import tls
from molecule.hybrid.link.key_store import AUTHORITY_KEY, NEXT_AUTHORITY_KEY, KeyStore
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import (
    AUTHORITY,
    ONLY,
    VOTER_ADDRESSES,
    Authority,
    VoterAddress,
)
from molecule.model.errors import Conflict, Unavailable
from molecule.model.hybrid.link_messages import ADDRESSES_MAX
from molecule.model.settings.hybrid_settings import HubSettings
from molecule.rpc.pki.certificates import KeyPair

_POLL_S: Final = 1.0


async def publish_address(context: HybridContext, settings: HubSettings) -> None:
    """Keep this voter's link address in its record, until cancelled."""
    node, own = context.config.id, VoterAddress(settings.address)
    while True:
        if context.leader() and context.records.all(VOTER_ADDRESSES).get(node) != own:
            with contextlib.suppress(Unavailable):
                await commit(context, VOTER_ADDRESSES.put(node, own))
        await asyncio.sleep(_POLL_S)


def public_addresses(context: HybridContext, settings: HubSettings) -> tuple[str, ...]:
    """Return the addresses that sites dial."""
    # A site must know the standby's addresses before the active location is lost.
    standby = (node.id for node in context.replica.state.nodes.values() if node.standby)
    members = {*context.voters(), *standby}
    published = {
        node: record.address
        for node, record in context.records.all(VOTER_ADDRESSES).items()
        if node in members
    }
    published[context.config.id] = settings.address
    return (settings.public or tuple(sorted(published.values())))[:ADDRESSES_MAX]


@dataclass(frozen=True, slots=True)
class AuthorityKeys:
    """The link CAs with their keys. `current` and `newest` differ only during a rotation."""

    record: Authority
    current: KeyPair
    """Signs the hub's certificate, because every site trusts it."""
    newest: KeyPair
    """Signs the sites' certificates."""


async def load_authority(context: HybridContext) -> AuthorityKeys | None:
    """Return the link CA, or None if no site has been added yet."""
    record, keys = context.records.get(AUTHORITY, ONLY), KeyStore(context.records, context.vault)
    if record is None:
        return None
    current = newest = KeyPair(
        record.certificate.encode(), (await keys.get(AUTHORITY_KEY)).encode()
    )
    if record.successor:
        # If the rotation finishes meanwhile, this key is gone, so no mismatched pair is returned.
        newest = KeyPair(record.successor.encode(), (await keys.get(NEXT_AUTHORITY_KEY)).encode())
    return AuthorityKeys(record, current, newest)


async def ensure_authority(context: HybridContext) -> Authority:
    """Return the link CA, creating it on first use."""
    if authority := await load_authority(context):
        return authority.record
    created = tls.create_authority(context.config.cluster)
    keys = KeyStore(context.records, context.vault)
    key = await keys.put(AUTHORITY_KEY, created.key_pem.decode())
    record = Authority(created.certificate_pem.decode())
    try:
        await commit(context, AUTHORITY.put(ONLY, record, expected=0), key)
    except Conflict:
        await context.catch_up()  # A concurrent request may have created it.
        if authority := await load_authority(context):
            return authority.record
        raise
    return record
