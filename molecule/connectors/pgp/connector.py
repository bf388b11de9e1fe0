"""The `pgp` connector: the OpenPGP keys for exchanging files with one partner.

Invariant: keys reach the child process only through a pipe, and never appear in a request.
"""

import asyncio
import importlib.util
import json
import subprocess
from collections.abc import Callable, Mapping
from typing import Any, Final

from molecule import sdk
from molecule.connectors.pgp import child
from molecule.sdk.programs import start_python

_CHILDREN_MAX: Final = 2
_FIELDS: Final = {
    "private_key": sdk.Field.credential(
        "Your armored private key, which decrypts and signs. During key rotation, put the new key "
        "before the old one: the first key signs, and all of them decrypt."
    ),
    "passphrase": sdk.Field.credential("Passphrase that protects `private_key`."),
    "public_key": sdk.Field.credential(
        "One or more armored public keys of the partner. Messages are encrypted to all of them, "
        "and a signature from any of them is accepted."
    ),
    "shared_passphrase": sdk.Field.credential(
        "Passphrase for symmetric encryption and decryption, as in `gpg --symmetric`."
    ),
}


@sdk.connector(
    "pgp",
    sdk.ConnectorSpec(
        title="OpenPGP keys",
        category="data",
        icon="key-round",
        search_terms=("gpg", "gnupg"),
        summary="OpenPGP keys for `pgp.encrypt`, `pgp.decrypt`, `pgp.sign` and `pgp.verify`.",
        fields={
            **_FIELDS,
            "allow_legacy": sdk.Field.choice(
                "Outdated cryptography to accept. `keys`: DSA, ElGamal and 1024-bit RSA keys, and "
                "keys with SHA-1 self-signatures. `keys_and_sha1`: also SHA-1 signatures on "
                "content, which can be forged.",
                ("none", "keys", "keys_and_sha1"),
                default="none",
            ),
        },
        addresses=tuple(_FIELDS),
        network=sdk.Network(),
        maturity="independent",
        example=sdk.Example(config='{private_key: "env:OUR_KEY", public_key: "env:BANK_KEY"}'),
        extra="pgp",
        extra_modules={"pgp": ("pysequoia", "openpgp")},
    ),
)
class Pgp:
    """Runs OpenPGP operations with the keys of one connection."""

    def __init__(self, settings: sdk.Config, credential: Callable[[str], str]) -> None:
        self._references = {name: settings.text(name) for name in _FIELDS if settings.has(name)}
        if not self._references.keys() - {"passphrase"}:
            raise sdk.InvalidConfig(
                "set private_key, public_key or shared_passphrase to env:NAME or file:PATH"
            )
        self._credential = credential
        self._policy = {"allow_legacy": settings.text("allow_legacy")}
        self._secrets: dict[str, str] = {}
        self._children = asyncio.Semaphore(_CHILDREN_MAX)

    async def open(self) -> None:
        """Load the keys and passphrases; raise `InvalidConfig` if one is missing or empty."""
        for module in ("pysequoia", "openpgp"):
            if importlib.util.find_spec(module) is None:
                raise sdk.missing_library("pgp", module)
        for name, reference in self._references.items():
            self._secrets[name] = self._credential(reference)
            if not self._secrets[name].strip():
                raise sdk.InvalidConfig(f"{name}: {reference} is empty")

    async def close(self) -> None:
        """Discard the keys."""
        self._secrets = {}

    async def test(self) -> str:
        """Check that the keys can be read and unlocked, and return their fingerprints."""
        return (await self.run("test", b"", {})).decode()

    async def run(self, action: str, content: bytes, options: Mapping[str, Any]) -> bytes:
        """Return the result of an action of `child.py`. Raises `StepError` if it fails."""
        job = json.dumps({"action": action, **options, **self._policy, **self._secrets}).encode()
        async with self._children:
            process = start_python([child.__file__], stderr=subprocess.PIPE)
            try:
                output, diagnostics = await asyncio.to_thread(
                    process.communicate, job + b"\n" + content
                )
            finally:
                process.kill()  # The thread then closes the pipes and reaps the process.
        if process.returncode:
            if b"memory allocation of" in diagnostics or b"MemoryError" in diagnostics:
                raise _too_large(action, options)
            raise sdk.StepError(
                f"pgp.{action}: the OpenPGP process ended with status {process.returncode}",
                error_class=sdk.ErrorClass.TRANSIENT_DEFINITE,
                error_code="crashed",
            )
        header, _, result = output.partition(b"\n")
        if not (failure := json.loads(header)):
            return result
        code, message = failure
        if code == "bytes_max":
            raise _too_large(action, options)
        error_class = sdk.ErrorClass.PERMANENT if code == "bad_key" else sdk.ErrorClass.DATA
        raise sdk.StepError(message, error_class=error_class, error_code=code)


def _too_large(action: str, options: Mapping[str, Any]) -> sdk.StepError:
    problem = (
        f"the content has more than {options['bytes_max']} bytes (bytes_max)"
        if "bytes_max" in options
        else "the operation needs too much memory"
    )
    return sdk.StepError(
        f"pgp.{action}: {problem}", error_class=sdk.ErrorClass.LIMIT, error_code="bytes_max"
    )
