"""The location of a connection's files: a folder of the node, or a prefix in a bucket."""

import asyncio
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.connector_base.file import connector as folders
from molecule.connector_base.object import errors
from molecule.connector_base.object.bucket import (
    BUCKET_ADDRESSES,
    BUCKET_FIELDS,
    BUCKET_NETWORK,
    Bucket,
    bucket_destinations,
)
from molecule.connector_base.object.providers import store_options
from molecule.connector_base.support.target_errors import missing_library, not_open
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.settings.outbound_list import Destination

if TYPE_CHECKING:
    from obstore.store import ObjectStore

STORAGE_FIELDS: Final[Mapping[str, Field]] = {
    **BUCKET_FIELDS,
    "url": Field.text(
        "Absolute path of a folder, or URL of a bucket: `s3://BUCKET/PREFIX`, "
        "`gs://BUCKET/PREFIX` or `az://ACCOUNT/CONTAINER/PREFIX`. The prefix is optional."
    ),
}
"""The connection fields that `Storage` reads."""
STORAGE_ADDRESSES: Final = BUCKET_ADDRESSES
"""The storage fields that each environment sets, for the `addresses` of a `ConnectorSpec`."""
_BUCKET_ONLY: Final = ("endpoint", "region", "access_key", "credential")
_FAILED_REQUEST: Final = re.compile("Error performing |HTTP error")
_TEST_TIMEOUT_S: Final = 10


def storage_destinations(settings: Config) -> Iterable[Destination | str]:
    """Return the folder, or the destinations of the bucket, for the `find` of a `Network`."""
    url = settings.text("url")
    return [Destination("file", url)] if url.startswith("/") else bucket_destinations(settings)


STORAGE_NETWORK: Final = replace(BUCKET_NETWORK, find=storage_destinations)
"""The `network` of a connector that reaches nothing but its `Storage`."""


class Storage:
    """A folder or a bucket, with the checks of the `file` and `object` connectors."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        self.url = settings.text("url")
        self.bucket: Bucket | None = None
        """The settings of the bucket, or None for a folder."""
        self._folder = folders.RootFolder(Path(self.url))
        self._store: ObjectStore | None = None
        if self.url.startswith(("s3:", "gs:", "az:")):
            self.bucket = Bucket(settings, credential)
        elif not self.url.startswith("/"):
            raise InvalidConfig(
                "url: must be the absolute path of a folder, s3://BUCKET/PREFIX, "
                "gs://BUCKET/PREFIX or az://ACCOUNT/CONTAINER/PREFIX"
            )
        elif unused := [name for name in _BUCKET_ONLY if settings.has(name)]:
            raise InvalidConfig(f"{unused[0]}: applies only to a bucket, but `url` is a folder")

    async def open(self) -> None:
        """Read the secrets, without sending any request."""
        if self.bucket is not None:
            try:
                self._store = await self.bucket.open()
            except ImportError:
                raise missing_library("object", "obstore") from None

    async def close(self) -> None:
        """Release the client, which closes its connections."""
        self._store = None

    async def test(self) -> str:
        """Check that the folder or the prefix can be listed."""
        if self.bucket is None:
            return await self._folder.test()
        try:
            async with asyncio.timeout(_TEST_TIMEOUT_S):
                await anext(aiter(self.store.list(chunk_size=1)), None)
        except Exception as error:
            if step_error := self.explain(error, self.url, sent=False):
                raise step_error from None
            raise
        return f"{self.url} is readable"

    def location(self, name: str = "") -> str:
        """Return the real path or the URL of `name`, or of the root. This blocks.

        An Azure URL has the form `az://CONTAINER/PATH`. Raises `StepError` if the name leaves the
        root or belongs to the node, or if the root folder is missing, as an absent mount would be.
        """
        if self.bucket is not None:
            if name:
                folders.check_name(name)
                self.bucket.check_name(name)
            address = self.bucket.address
            path = "/".join(filter(None, (address.bucket, address.prefix, name)))
            return f"{address.kind}://{path}"
        try:
            root = self._folder.require_root("url")
            return str(self._folder.resolve(name) if name else root)
        except OSError as error:
            raise folders.as_step_error(error, str(error.filename)) from None

    @property
    def store(self) -> "ObjectStore":
        """An `obstore` client for the names under the root. Check each name with `location`."""
        if self.bucket is None:
            from obstore.store import LocalStore

            return LocalStore(self.location())
        if self._store is None:
            raise not_open()
        return self._store

    def options(self) -> dict[str, str]:
        """Return the options, with secrets, for a library built on Rust's `object_store`."""
        if (bucket := self.bucket) is None:
            return {}
        if self._store is None:
            raise not_open()
        return store_options(bucket.address, bucket.access, bucket.secret, bucket.proxy)

    def explain(self, error: Exception, name: str, *, sent: bool) -> StepError | None:
        """Classify an error of the storage, or return None for any other kind of error.

        `sent` is true if a request may have reached the store.
        """
        if self.bucket is None and isinstance(error, OSError):
            return folders.as_step_error(error, name)
        known = errors.as_step_error(error, name, sent=sent)
        if known is None and _FAILED_REQUEST.search(str(error)):
            return errors.classify_message(str(error), name)
        return known
