"""The variable-length integers that frame Avro blocks and Protobuf messages."""

from collections.abc import Callable

from molecule.formats.codecs.errors import Undecodable


def encode_unsigned(number: int) -> bytes:
    """Return the number in groups of seven bits, the lowest first."""
    encoded = bytearray()
    while number >> 7:
        encoded.append(number & 0x7F | 0x80)
        number >>= 7
    encoded.append(number)
    return bytes(encoded)


def encode_signed(number: int) -> bytes:
    """Return a 64-bit number in zigzag encoding."""
    return encode_unsigned(number << 1 ^ number >> 63)


def read_unsigned(read: Callable[[int], bytes]) -> int:
    """Reverse `encode_unsigned`, given a file's `read`. Raises `Undecodable`."""
    number = 0
    for shift in range(0, 64, 7):
        if not (byte := read(1)):
            raise Undecodable("it ends too early")
        number |= (byte[0] & 0x7F) << shift
        if not byte[0] & 0x80:
            return number
    raise Undecodable("it has a length of more than 64 bits")


def read_signed(read: Callable[[int], bytes]) -> int:
    """Reverse `encode_signed`. Raises `Undecodable`."""
    number = read_unsigned(read)
    return number >> 1 ^ -(number & 1)
