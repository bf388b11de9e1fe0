"""The keyed store: the part of the replicated state that may be too large for memory."""

from typing import NamedTuple


class Entry(NamedTuple):
    """The value of a key, with its expiry time and the execution whose data it holds."""

    value: bytes
    expires_at_ms: int = 0
    owner: str = ""


class KeyedStore:
    """Byte keys and values in named spaces. Only the state machine may change them."""

    def __init__(self) -> None:
        self.now_ms = 0
        self.spaces: dict[str, dict[bytes, Entry]] = {}
        self.changed: dict[tuple[str, bytes], None] = {}

    def __eq__(self, other: object) -> bool:
        return isinstance(other, KeyedStore) and self.spaces == other.spaces

    __hash__ = None  # type: ignore[assignment]

    def entry(self, space: str, key: bytes) -> Entry | None:
        """Return the entry of a key, or None if it is missing or has expired."""
        entry = self.spaces.get(space, {}).get(key)
        return None if entry is None or 0 < entry.expires_at_ms <= self.now_ms else entry

    def get(self, space: str, key: bytes) -> bytes | None:
        """Return the value of a key, or None if it is missing or has expired."""
        entry = self.entry(space, key)
        return None if entry is None else entry.value

    def put(
        self, space: str, key: bytes, value: bytes, *, expires_at_ms: int = 0, owner: str = ""
    ) -> None:
        """Store a value until a cluster time, or for ever if that is 0."""
        self.spaces.setdefault(space, {})[key] = Entry(value, expires_at_ms, owner)
        self.changed[space, key] = None

    def delete(self, space: str, key: bytes) -> None:
        """Remove a key if it exists."""
        if self.spaces.get(space, {}).pop(key, None) is not None:
            self.changed[space, key] = None
            if not self.spaces[space]:
                del self.spaces[space]

    def count(self, space: str) -> int:
        """Return the number of keys, including expired ones that have not been removed yet."""
        return len(self.spaces.get(space, ()))

    def scan(
        self, space: str, *, prefix: bytes = b"", after: bytes | None = None, limit: int
    ) -> list[tuple[bytes, Entry]]:
        """Return the first unexpired entries whose keys start with `prefix`, in key order."""
        return [
            (key, entry)
            for key in sorted(self.spaces.get(space, ()))
            if key.startswith(prefix) and (after is None or key > after)
            if (entry := self.entry(space, key)) is not None
        ][:limit]

    def owned_by(self, owner: str) -> list[tuple[str, bytes, Entry]]:
        """Return the space, key and entry of everything stored with this owner, in order."""
        return sorted(
            (space, key, entry)
            for space, entries in self.spaces.items()
            for key, entry in entries.items()
            if entry.owner == owner
        )

    def has_room(self, new_keys: int = 1) -> bool:
        """Return whether new work may add this many keys. `put` itself never refuses."""
        return sum(map(len, self.spaces.values())) + new_keys <= 100_000_000
