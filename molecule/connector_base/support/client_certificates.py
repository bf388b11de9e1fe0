"""Read a connection's `certificate`, which is PEM text or a `.pfx` file."""

import asyncio
from collections.abc import Callable
from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.model.errors import InvalidConfig
from molecule.support import pfx_files

PASSWORD: Final = Field.credential("Password of a certificate that is a `.pfx` file.", sent=False)


async def read(settings: Config, credential: Callable[[str], str]) -> str | None:
    """Return the certificate and its key as PEM, if there is one. Raises `InvalidConfig`."""
    certificate, password = (
        credential(reference) if settings.has(name) and (reference := settings.text(name)) else None
        for name in ("certificate", "certificate_password")
    )
    return None if certificate is None else await as_pem(certificate, password)


async def as_pem(certificate: str, password: str | None) -> str:
    """Convert the value of a credential. Raises `InvalidConfig`."""
    try:
        return await asyncio.to_thread(pfx_files.to_pem, certificate, password)
    except ValueError as error:
        raise InvalidConfig(f"certificate: {error} (see `certificate_password`)") from None
