"""Documents on their way to another voter."""

import threading
from typing import Any, cast

import pytest

from molecule.config import Limits
from molecule.model.errors import NotFound
from molecule.model.naming.ids import Digest
from molecule.node.documents import peer_client
from molecule.node.documents.peer_client import PeerDocumentClient


async def test_a_large_document_is_hashed_beside_the_loop_that_votes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    hashed_in: list[int] = []

    def digest_of(_content: bytes) -> Digest:
        hashed_in.append(threading.get_ident())
        return Digest("d")

    monkeypatch.setattr(peer_client, "digest_of", digest_of)
    peers = PeerDocumentClient(
        address_of=lambda _: None, channels=cast("Any", None), limits=Limits()
    )
    with pytest.raises(NotFound, match="the address of node n2 is unknown"):
        await peers.put_at("n2", b"content", "e1", 1)
    assert hashed_in
    assert threading.get_ident() not in hashed_in
