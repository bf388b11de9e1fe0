"""Read an API description, and the documents that it refers to, from files or URLs."""

import time
from pathlib import Path
from typing import Final
from urllib.parse import unquote, urljoin

import httpx2

from molecule.component.imported_api import Description
from molecule.model import error_text
from molecule.model.errors import InvalidConfig
from molecule.support import tls_client

_BYTES_MAX: Final = 64 * 1024 * 1024
_DOCUMENTS_MAX: Final = 10_000
_TIMEOUT_S: Final = 60
_SCHEMES: Final = ("http://", "https://")


def load(location: str, *, fetch_references: bool) -> Description:
    """Read the description at a path or URL. Raises `InvalidConfig`."""
    is_url = location.startswith(_SCHEMES)
    reader = _Reader(location if is_url else str(Path(location).resolve()), fetch_references)
    return Description(reader.read(reader.location), reader.location, reader.fetch)


class _Reader:
    """Reads documents until their total size or number reaches a limit."""

    def __init__(self, location: str, fetch_references: bool) -> None:  # noqa: FBT001 - private
        self.location = location
        self._fetch_references = fetch_references
        self._bytes_left = _BYTES_MAX
        self._documents = 0

    def fetch(self, reference: str) -> bytes:
        """Return a referenced document. A description from a URL never reads a local file."""
        if self.location.startswith(_SCHEMES) or "://" in reference:
            target, is_near = urljoin(self.location, reference), False
            if not target.startswith(_SCHEMES):
                raise InvalidConfig("only http and https URLs can be fetched")
        elif "\0" in unquote(reference):
            raise InvalidConfig("it is not a valid path")
        else:
            folder = Path(self.location).parent
            path = (folder / unquote(reference)).resolve()
            target, is_near = str(path), path.is_relative_to(folder)
        if not (is_near or self._fetch_references):
            raise InvalidConfig(
                "it is remote or outside the description's folder; add --fetch-references"
            )
        return self.read(target)

    def read(self, location: str) -> bytes:
        self._documents += 1
        if self._documents > _DOCUMENTS_MAX:
            raise InvalidConfig(f"the description has more than {_DOCUMENTS_MAX:,} documents")
        try:
            if location.startswith(_SCHEMES):
                content = self._download(location)
            else:
                with Path(location).open("rb") as file:
                    content = file.read(self._bytes_left + 1)
        except OSError as error:
            raise InvalidConfig(f"cannot read the file: {error.strerror or error}") from None
        except (httpx2.HTTPError, httpx2.InvalidURL) as error:
            raise InvalidConfig(f"the download failed: {error_text.describe(error)}") from None
        if len(content) > self._bytes_left:
            raise InvalidConfig(f"the description is larger than {_BYTES_MAX // 2**20} MB")
        self._bytes_left -= len(content)
        return content

    def _download(self, url: str) -> bytes:
        content, deadline = bytearray(), time.monotonic() + _TIMEOUT_S
        trust = tls_client.accept_private_cas(httpx2.create_ssl_context())
        with httpx2.stream(
            "GET", url, verify=trust, follow_redirects=True, timeout=_TIMEOUT_S
        ) as response:
            if not response.is_success:
                raise InvalidConfig(
                    f"the server answered {response.status_code}; check the URL or, if it needs "
                    "a login, download the description and import the file"
                )
            for chunk in response.iter_bytes():
                content += chunk
                if len(content) > self._bytes_left:
                    break
                if time.monotonic() > deadline:
                    raise InvalidConfig(f"the download took longer than {_TIMEOUT_S} s")
        return bytes(content)
