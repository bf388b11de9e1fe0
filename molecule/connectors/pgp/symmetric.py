"""The symmetric parts of OpenPGP that the libraries do not offer, on top of `cryptography`.

GnuPG 2.3 and later write the OCB packet of the LibrePGP specification. Sequoia cannot read it, and
rPGP's Python binding cannot enable it. Invalid or unsupported input raises `ValueError`.
"""

import hashlib
from typing import Any, Final, NamedTuple

from molecule.connectors.pgp.packets import Reader

HASHES: Final = {1: "md5", 2: "sha1", 3: "ripemd160", 8: "sha256", 9: "sha384", 10: "sha512"} | {
    11: "sha224"
}
_SALTED: Final = 1
_ITERATED: Final = 3
_OCB: Final = 2
_OCB_SESSION_VERSION: Final = 5
_NONCE_BYTES: Final = 15
_TAG_BYTES: Final = 16
_CHUNK_EXPONENT_MAX: Final = 24


class Cipher(NamedTuple):
    """A symmetric algorithm."""

    name: str
    key_bytes: int
    block_bytes: int


_CIPHERS: Final = {
    1: Cipher("IDEA", 16, 8),
    2: Cipher("TripleDES", 24, 8),
    3: Cipher("CAST5", 16, 8),
    4: Cipher("Blowfish", 16, 8),
    7: Cipher("AES", 16, 16),
    8: Cipher("AES", 24, 16),
    9: Cipher("AES", 32, 16),
}


def cipher_of(number: int) -> Cipher:
    """Return the cipher with an algorithm ID."""
    if number not in _CIPHERS:
        raise ValueError(f"cipher {number} is not supported here; use AES")
    return _CIPHERS[number]


def derive_key(reader: Reader, passphrase: str, size: int) -> bytes:
    """Read a string-to-key specifier, and return the key for a passphrase."""
    kind, algorithm = reader.number(), reader.number()
    if kind not in (0, _SALTED, _ITERATED) or algorithm not in HASHES:
        raise ValueError(f"string-to-key type {kind} with hash {algorithm} is not supported")
    unit = (reader.take(8) if kind else b"") + passphrase.encode()
    count = len(unit)
    if kind == _ITERATED:
        coded = reader.number()
        count = max(count, (16 + (coded & 15)) << ((coded >> 4) + 6))
    block = unit * (1 + 65_536 // max(len(unit), 1))
    key = b""
    for zeros in range(size):
        digest = hashlib.new(HASHES[algorithm], bytes(zeros))
        for offset in range(0, count, max(len(block), 1)):
            digest.update(block[: count - offset])
        key += digest.digest()
        if len(key) >= size:
            break
    return key[:size]


def decrypt_cfb(cipher: Cipher, key: bytes, iv: bytes, content: bytes) -> bytes:
    """Decrypt a secret key or a session key."""
    from cryptography.hazmat.decrepit.ciphers import algorithms as old_algorithms
    from cryptography.hazmat.decrepit.ciphers.modes import CFB
    from cryptography.hazmat.primitives import ciphers

    algorithm = getattr(ciphers.algorithms if cipher.name == "AES" else old_algorithms, cipher.name)
    decryptor = ciphers.Cipher(algorithm(key), CFB(iv)).decryptor()
    return decryptor.update(content) + decryptor.finalize()


def open_passphrase_session(body: bytes, passphrase: str) -> tuple[int, bytes]:
    """Return the cipher ID and session key of a symmetric-key encrypted session key packet."""
    reader = Reader(body)
    version, cipher_id = reader.number(), reader.number()
    cipher = cipher_of(cipher_id)
    if version == _OCB_SESSION_VERSION:
        _check_ocb(cipher_id, reader.number())
        key = derive_key(reader, passphrase, cipher.key_bytes)
        return cipher_id, _open(key, reader.take(_NONCE_BYTES), reader.rest(), b"\xc3" + body[:3])
    key = derive_key(reader, passphrase, cipher.key_bytes)
    if not (encrypted := reader.rest()):
        return cipher_id, key
    plain = decrypt_cfb(cipher, key, bytes(cipher.block_bytes), encrypted)
    return plain[0], plain[1:]


def decrypt_ocb(data_packet: Any, key: bytes) -> bytes:
    """Return the packets inside rPGP's `GnupgAeadData`, once all of them are authenticated."""
    cipher_id, mode = data_packet.symmetric_algorithm_type.id, data_packet.aead_algorithm_type.id
    _check_ocb(cipher_id, mode)
    if len(key) != cipher_of(cipher_id).key_bytes or data_packet.chunk_size > _CHUNK_EXPONENT_MAX:
        raise ValueError("the session key or the chunk size does not fit the message")
    header = bytes([0xD4, data_packet.version, cipher_id, mode, data_packet.chunk_size])
    iv, content = int.from_bytes(data_packet.iv), memoryview(data_packet.data())

    def open_chunk(index: int, chunk: memoryview, total: bytes = b"") -> bytes:
        nonce = (iv ^ index).to_bytes(_NONCE_BYTES)
        return _open(key, nonce, bytes(chunk), header + index.to_bytes(8) + total)

    chunks, step = content[:-_TAG_BYTES], (64 << data_packet.chunk_size) + _TAG_BYTES
    starts = range(0, len(chunks), step)
    plain = b"".join(open_chunk(index, chunks[at : at + step]) for index, at in enumerate(starts))
    # The final tag covers the total length, so that whole chunks cannot be cut off.
    open_chunk(len(starts), content[-_TAG_BYTES:], len(plain).to_bytes(8))
    return plain


def _check_ocb(cipher_id: int, mode: int) -> None:
    if mode != _OCB or cipher_of(cipher_id).name != "AES":
        raise ValueError("of GnuPG's AEAD modes, only OCB with AES is supported")


def _open(key: bytes, nonce: bytes, content: bytes, associated: bytes) -> bytes:
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives.ciphers.aead import AESOCB3

    try:
        return AESOCB3(key).decrypt(nonce, content, associated)
    except InvalidTag:
        raise ValueError("the integrity check failed") from None
