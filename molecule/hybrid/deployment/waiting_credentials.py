"""Keep the credentials of a site that has not enrolled yet, and therefore has no key.

Invariant: the hub can decrypt such a value only until the site enrols. The commit that stores the
site's key also encrypts the value for that key and deletes the hub's copy.
"""

from dataclasses import dataclass, field
from typing import Final

import orjson

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.key_store import SECRETS, KeyStore
from molecule.node.access.records.record_store import RecordStore
from molecule.wire.v1 import commands_pb2 as c

_PREFIX: Final = "credential/"


@dataclass(frozen=True, slots=True)
class WaitingCredential:
    """A value, and the user who set it."""

    value: str = field(repr=False)
    actor: str


def paths(records: RecordStore) -> list[str]:
    """Return `ENVIRONMENT/CREDENTIAL/SITE` for each waiting credential."""
    return [name.removeprefix(_PREFIX) for name in records.all(SECRETS) if name.startswith(_PREFIX)]


def exists(records: RecordStore, path: str) -> bool:
    """Return whether a credential is waiting."""
    return bool(records.version(SECRETS, _PREFIX + path))


async def put(context: HybridContext, path: str, waiting: WaitingCredential) -> c.AccessChange:
    """Return the change that stores a credential, encrypted with the hub's master key."""
    keys = KeyStore(context.records, context.vault)
    return await keys.put(_PREFIX + path, orjson.dumps(waiting).decode())


async def get(context: HybridContext, path: str) -> WaitingCredential:
    """Return a waiting credential. Raises `CredentialUnavailable`."""
    text = await KeyStore(context.records, context.vault).get(_PREFIX + path)
    return WaitingCredential(**orjson.loads(text))


def delete(path: str) -> c.AccessChange:
    """Return the change that deletes a waiting credential."""
    return SECRETS.delete(_PREFIX + path)
