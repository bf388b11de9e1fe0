"""Access checks for tests in which every node is a member."""

from types import SimpleNamespace

from molecule.cluster.state.cluster_state import ClusterState
from molecule.node.access.peer_access import PeerAccess


class _EveryNode:
    def __contains__(self, _node):
        return True


class OpenAccess(PeerAccess):
    def __init__(self):
        addresses = SimpleNamespace(voters=_EveryNode(), learners=())
        super().__init__(
            state=ClusterState, addresses=addresses, catch_up=None, tests_on=None, credentials=None
        )
