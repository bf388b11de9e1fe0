"""The connection fields that name a bucket and the identity that accesses it."""

import asyncio
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Final
from urllib.parse import urlsplit

from molecule.component.config import Config
from molecule.component.network import Network
from molecule.component.spec import Field
from molecule.connector_base.object.providers import (
    Access,
    Address,
    TemporaryCredential,
    create_store,
)
from molecule.connector_base.support import proxies, tls
from molecule.connector_base.support.node_files import NODE, REFUSED
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.settings.outbound_list import MACHINE_IDENTITY, Destination

if TYPE_CHECKING:
    from obstore.store import ObjectStore

_BUCKET: Final = "*://*"
"""Excludes the folder that a table format may use instead."""
BUCKET_FIELDS: Final[Mapping[str, Field]] = {
    "url": Field.text(
        "URL of the bucket: `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or "
        "`az://ACCOUNT/CONTAINER/PREFIX`. The prefix is optional."
    ),
    "endpoint": Field.text(
        "Custom endpoint of a compatible store: `https://HOST[:PORT]`.", required=False
    ).only_for(url=_BUCKET),
    "region": Field.text("Region of the bucket (S3 only).", required=False).only_for(url="s3://*"),
    "access_key": Field.text("Access key ID (S3 only).", required=False).only_for(url="s3://*"),
    "credential": Field.credential(
        "Secret access key (S3), service account key in JSON (Google) or account "
        "key (Azure). Defaults to the machine's identity."
    ).only_for(url=_BUCKET),
    **proxies.FIELDS,
    "anonymous": Field.boolean("Access a public bucket without credentials.").only_for(url=_BUCKET),
    "tls": Field.choice(
        "`off` allows an unencrypted `http://` endpoint.",
        ("verify", "off"),
        default="verify",
    ),
    "ca": Field.text(
        "PEM text or file with CAs to trust in addition to the system's.", required=False
    ),
}
BUCKET_ADDRESSES: Final = (
    "url",
    "endpoint",
    "region",
    "access_key",
    "credential",
    "ca",
    *proxies.FIELDS,
)
_TEMPORARY_STORES_MAX: Final = 16


def bucket_destinations(settings: Config) -> Iterator[Destination | str]:
    """Yield the store's endpoint, and the machine's identity if the connection uses it."""
    is_vended = "vended_credentials" in settings and settings.boolean("vended_credentials")
    if not (settings.has("credential") or settings.boolean("anonymous") or is_vended):
        yield Destination("secret", MACHINE_IDENTITY)
    if settings.has("endpoint"):
        yield settings.text("endpoint")
        return
    parts = urlsplit(settings.text("url"))
    hosts = {
        "s3": f"s3.{settings.optional_text('region') or 'us-east-1'}.amazonaws.com",
        "gs": "storage.googleapis.com",
        "az": f"{parts.netloc}.blob.core.windows.net",
    }
    yield Destination("host", hosts.get(parts.scheme, ""), 443)


BUCKET_NETWORK: Final = Network(
    find=bucket_destinations,
    store=("endpoint", "url"),
    store_has_folders=True,
    over_http=True,
    counts_only_content=True,
)


class Bucket:
    """The validated settings of a bucket. `open` sets `secret`, `proxy`, `ca` and `ca_path`."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        self.address = Address.parse(settings.text("url"))
        self.access = Access(
            settings.optional_text("endpoint"),
            settings.optional_text("region"),
            settings.optional_text("access_key"),
            is_anonymous=settings.boolean("anonymous"),
            is_plain=settings.text("tls") == "off",
        )
        self._reference = settings.optional_text("credential")
        self.access.check(self.address.kind, has_credential=self._reference is not None)
        proxies.check(settings)
        self._ca_setting = settings.optional_text("ca")
        self.ca_path: str | None = None
        self.ca: bytes | None = None
        self.secret: str | None = None
        self.proxy: str | None = None
        self._settings = settings
        self._credential = credential
        self._temporary_stores = lru_cache(_TEMPORARY_STORES_MAX)(self._create_temporary_store)

    async def open(self) -> "ObjectStore":
        """Read the secrets and the CA file, and create a client without sending any request."""
        self.check_name("")
        self.secret = self._credential(self._reference) if self._reference else None
        self.ca = await asyncio.to_thread(self._read_ca)
        self.proxy = proxies.url_with_login(self._settings, self._credential)
        return self.create_store()

    def check_name(self, name: str) -> None:
        """Raise `StepError` if `name` is among the cluster's backups, whatever the endpoint is."""
        address = self.address
        parts = (address.account, address.bucket, address.prefix, *name.split("/"))
        url = f"{address.kind}://{'/'.join(filter(None, parts))}"
        if NODE.is_backup(url):
            raise StepError(
                f"{url}: {REFUSED}", error_class=ErrorClass.PERMANENT, error_code="not_allowed"
            )

    def create_store(self, headers: dict[str, str] | None = None) -> "ObjectStore":
        """Create another client of the opened bucket, which adds `headers` to its requests."""
        return create_store(
            self.address, self.access, self.secret, self.ca, proxy=self.proxy, headers=headers
        )

    def ignore_machine_identity(self) -> None:
        """Use no identity if the connection has no `credential`. Call this before `open`."""
        self.access = replace(self.access, is_anonymous=self._reference is None)

    def temporary_store(self, credential: TemporaryCredential) -> "ObjectStore":
        """Return a client of the opened bucket that uses `credential` instead of its own."""
        return self._temporary_stores(credential)

    def _create_temporary_store(self, credential: TemporaryCredential) -> "ObjectStore":
        access = replace(
            self.access,
            access_key=credential.access_key,
            token=credential.token,
            is_anonymous=False,
        )
        return create_store(self.address, access, credential.secret, self.ca, proxy=self.proxy)

    def _read_ca(self) -> bytes | None:
        try:
            self.ca_path = tls.check_ca_path(self._ca_setting)
            return Path(self.ca_path).read_bytes() if self.ca_path else None
        except OSError as error:
            raise InvalidConfig(f"ca: {self.ca_path} cannot be read: {error}") from None
