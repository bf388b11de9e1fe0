"""Sets of changes from `diff`, with one bit for each position in that step's output."""

import base64
import zlib
from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

import orjson

ALL: Final = -1
_ENDS_MAX: Final = 16


class KeyRange(NamedTuple):
    """The effect keys of consecutive changes; see `engine/recovery/ledger_keys.py`."""

    start: int
    stop: int
    offset: int
    """The number in a change's key, minus its position."""
    scope: str
    parent: str
    suffix: str


class Changes(NamedTuple):
    """The changes that a `once` step is finished with, and those that are in doubt there."""

    done: int = 0
    in_doubt: int = 0
    keys: tuple[KeyRange, ...] = ()
    """The keys with which other changes may have been written, in order."""


def bits_of(positions: Collection[int]) -> int:
    """Return the set of these positions."""
    first = min(positions, default=0)
    bits = bytearray((max(positions, default=0) - first) // 8 + 1)
    for position in positions:
        bits[(position - first) // 8] |= 1 << (position - first) % 8
    return int.from_bytes(bits, "little") << first


def encode(by_step: Mapping[str, Changes]) -> str:
    """Encode the changes of each step. The result is empty if there are none."""
    tree = {
        step: [_pack(one.done), _pack(one.in_doubt), *map(list, one.keys)]
        for step, one in by_step.items()
        if any(one)
    }
    return orjson.dumps(tree).decode() if tree else ""


def decode(text: str) -> dict[str, Changes]:
    """Reverse `encode`."""
    return {
        step: Changes(_unpack(done), _unpack(in_doubt), tuple(map(KeyRange._make, keys)))
        for step, (done, in_doubt, *keys) in orjson.loads(text or "{}").items()
    }


def _pack(bits: int) -> str:
    # Changes are mostly sent in order, so only the ends of each run of bits are stored.
    ends = bits ^ (bits << 1)
    if ends.bit_count() > _ENDS_MAX:
        content = bits.to_bytes(bits.bit_length() // 8 + 1, "little", signed=True)
        return "z" + base64.b64encode(zlib.compress(content, 1)).decode()
    positions = []
    while ends:
        positions.append(ends.bit_length() - 1)
        ends ^= 1 << positions[-1]
    return " ".join(map(str, positions))


def _unpack(text: str) -> int:
    if text.startswith("z"):
        return int.from_bytes(zlib.decompress(base64.b64decode(text[1:])), "little", signed=True)
    bits = 0
    for end in text.split():
        bits ^= ALL << int(end)
    return bits
