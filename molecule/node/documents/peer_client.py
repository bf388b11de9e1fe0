"""Store and fetch documents on other voters, addressed by node ID."""

import asyncio
from collections.abc import Callable, Sequence

from molecule.config import Limits
from molecule.model.errors import NotFound
from molecule.model.naming.ids import Digest
from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.node.documents.payload_store import digest_of
from molecule.rpc.document_service import DocumentsClient, MissingDocuments
from molecule.rpc.peer_channels import PeerChannels


class PeerDocumentClient:
    """A client for the document stores of the other voters."""

    def __init__(
        self,
        *,
        address_of: Callable[[str], str | None],
        channels: PeerChannels,
        limits: Limits,
        cipher: StorageCipher = PLAINTEXT,
    ) -> None:
        self._cipher = cipher
        self._address_of = address_of
        self._channels = channels
        self._limits = limits

    async def put_at(self, voter: str, content: bytes, execution: str, token: int) -> None:
        """Store `content` on `voter` on behalf of `execution` with fencing token `token`."""
        # Hash in a thread, because a large document could block the loop for an election timeout.
        digest = await asyncio.to_thread(digest_of, content)
        await self._client_for(voter).put(
            digest,
            content,
            execution=execution,
            token=token,
            is_encrypted_at_rest=self._cipher.is_active,
        )

    async def get_from(self, voter: str, digest: Digest) -> bytes | None:
        """Return the document from `voter`, or None if that voter does not have it."""
        return await self._client_for(voter).get(digest)

    async def missing_at(self, voter: str, index: int) -> MissingDocuments:
        """Return the referenced documents that `voter` lacks, as of log index `index` or later."""
        within_s = self._limits.documents_missing_ms_max / 1000
        return await self._client_for(voter).missing(index, timeout_s=within_s)

    async def has_all(self, node: str, digests: Sequence[str]) -> bool:
        """Return whether `node` has stored all these documents."""
        within_s = self._limits.documents_missing_ms_max / 1000
        return await self._client_for(node).has_all(digests, timeout_s=within_s)

    def _client_for(self, voter: str) -> DocumentsClient:
        address = self._address_of(voter)
        if address is None:
            raise NotFound(f"the address of node {voter} is unknown")
        return DocumentsClient(self._channels.channel_to(voter, address), limits=self._limits)
