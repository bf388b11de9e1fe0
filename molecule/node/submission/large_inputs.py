"""Find the `large` files that a dispatched, retried or redriven execution must keep."""

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.codec import payload
from molecule.wire.v1 import commands_pb2 as c


def references(content: bytes) -> list[c.DocumentRef]:
    """Return references to the parts of the `large` files in encoded documents."""
    parts = payload.stored_parts(content)
    return [c.DocumentRef(digest=part.digest, size_bytes=part.size_bytes) for part in parts]


def retained_references(state: ClusterState, content: bytes) -> list[c.DocumentRef]:
    """Return the references of a finished execution's documents that the cluster still retains.

    Voters would search forever for a deleted part, and backups would report it as missing.
    """
    return [part for part in references(content) if part.digest in state.documents]
