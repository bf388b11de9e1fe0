"""Generate idempotency keys and extract their timestamps.

A generated key is a version 7 UUID, whose first 48 bits are Unix milliseconds. Clients may use any
string as a key, but only keys that contain a timestamp can be rejected as too old. The items of a
batch have the keys `KEY/0`, `KEY/1` and so on.
"""

import hashlib
import re
from typing import Final, NamedTuple

from molecule.model.naming.ids import IdempotencyKey

_UUID7: Final = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}")
_BATCH_KEY: Final = re.compile(rf"({_UUID7.pattern})/(0|[1-9][0-9]{{0,11}})")
_TIME_BITS: Final = 48


class BatchItem(NamedTuple):
    """The timestamp of a batch and the position of one of its items."""

    created_ms: int
    position: int


def make_key(at_ms: int, entropy: bytes) -> IdempotencyKey:
    """Return a key with the timestamp `at_ms`. `entropy` must have at least ten random bytes."""
    head = at_ms & ((1 << _TIME_BITS) - 1)
    noise = int.from_bytes(entropy[:10], "big")
    low = (noise & ((1 << 62) - 1)) | (0b10 << 62)
    middle = 0x7000 | (noise >> 62 & 0xFFF)
    text = f"{head:012x}{middle:04x}{low:016x}"
    return IdempotencyKey(f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:]}")


def created_at_ms(key: str) -> int | None:
    """Return the timestamp in a version 7 UUID key, or None for any other string."""
    if not _UUID7.fullmatch(key):
        return None
    return int(key[:8] + key[9:13], 16)


def batch_item(key: str) -> BatchItem | None:
    """Parse the key of an item in a batch whose key has a timestamp; None for any other string."""
    match = _BATCH_KEY.fullmatch(key)
    return BatchItem(created_at_ms(match[1]) or 0, int(match[2])) if match else None


def key_or_batch_created_at_ms(key: str) -> int | None:
    """Return the timestamp in a key or in the key of its batch, or None if there is none."""
    item = batch_item(key) if "/" in key else None
    return item.created_ms if item is not None else created_at_ms(key)


def erased_form(key: str) -> IdempotencyKey:
    """Return the digest that replaces an erased key. It keeps the key's timestamp and position."""
    digest = hashlib.sha256(key.encode(errors="surrogatepass")).digest()
    if (item := batch_item(key)) is not None:
        return IdempotencyKey(f"{make_key(item.created_ms, digest)}/{item.position}")
    if (at_ms := created_at_ms(key)) is not None:
        return make_key(at_ms, digest)
    return IdempotencyKey(f"erased {digest.hex()}")
