"""The cluster probe, when a proxy or another server responds instead of a node."""

from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any, cast

import pytest

from molecule.cli.client import cluster_snapshot
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.diagnostics import doctor


@dataclass
class Proxy:
    """A proxy in front of nodes that are down."""

    context: Any
    status: int
    page: bytes

    def get_from_node(self, _url: str, _path: str, *, within_s: float) -> tuple[int, bytes]:
        assert within_s > 0
        return self.status, self.page


@pytest.mark.parametrize(
    ("status", "page"),
    [(503, b"upstream connect error or disconnect/reset before headers"), (200, b"please sign in")],
)
def test_a_proxy_that_answers_for_a_dead_node_is_no_fault_of_ours(status: int, page: bytes) -> None:
    proxy = Proxy(SimpleNamespace(urls=("https://shop.example.com",)), status, page)
    seen = cluster_snapshot.probe(cast("ClusterClient", proxy), ["triggers"])
    result = {one.about: one.level for one in doctor.run_checks(seen, {})}
    assert result["https://shop.example.com"] == "fault"
    assert result["leader"] == "fault"
