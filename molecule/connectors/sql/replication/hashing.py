"""Replace values with their HMAC-SHA256 under the `hash_key` of a connection."""

import hmac
from collections.abc import Collection, Mapping
from typing import Any

from molecule.connectors.sql.connector import Sql
from molecule.data.rows.columns import Column
from molecule.model.codec.payload import encode_value


class Hasher:
    """Hashes document values. Raises `StepError` if the connection has no usable key."""

    def __init__(self, client: Sql) -> None:
        self._key = client.hash_key()

    @property
    def key_id(self) -> str:
        """A value that changes with the key."""
        return hmac.digest(self._key, b"\xffkey id", "sha256").hex()[:8]

    def hash(self, value: Any) -> str | None:
        """Return the hexadecimal hash of bytes, a string's UTF-8, or another value's JSON."""
        if value is None:
            return None
        if isinstance(value, str):
            value = value.encode()
        elif not isinstance(value, bytes):
            is_whole = isinstance(value, float) and value.is_integer()
            value = b"%d" % value if is_whole else encode_value(value)
        return hmac.digest(self._key, value, "sha256").hex()

    def hash_columns(
        self, names: Collection[str], columns: Mapping[str, Column]
    ) -> Mapping[str, Column]:
        """Return a page of a result in which the named columns are hashed."""
        return dict(columns) | {
            name: Column(list(map(self.hash, columns[name].values)), declared="text")
            for name in names
        }
