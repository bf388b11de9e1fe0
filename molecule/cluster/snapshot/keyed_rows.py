"""Encode and decode the snapshot rows of the keyed store."""

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.keyed_store import Entry


def row_key(space: str, key: bytes) -> str:
    """Return the row key of an entry."""
    return f"{space}/{key.hex()}"


def keys(state: ClusterState) -> list[str]:
    """Return the row keys of all entries."""
    return [row_key(space, key) for space, keys in state.keyed.spaces.items() for key in keys]


def encode(state: ClusterState, name: str) -> bytes | None:
    """Encode an entry; return None if it does not exist."""
    space, _, key = name.rpartition("/")
    entry = state.keyed.spaces.get(space, {}).get(bytes.fromhex(key))
    return entry and f"{entry.expires_at_ms} {entry.owner} ".encode() + entry.value


def restore(state: ClusterState, name: str, row: bytes) -> None:
    """Load an entry from its row."""
    space, _, key = name.rpartition("/")
    expires, owner, value = row.split(b" ", 2)
    entry = Entry(value, int(expires), owner.decode())
    state.keyed.spaces.setdefault(space, {})[bytes.fromhex(key)] = entry
