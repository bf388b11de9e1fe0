"""Track the addresses of cluster members, from the configuration file and the Raft log.

The configuration file is accurate only for a new cluster. The membership from the log is cached in
the data directory, so that a process that does not read the log (such as the node death report) can
find the current members.
"""

import contextlib
import json
from pathlib import Path

from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.config import NodeConfig
from molecule.model.naming.members_file import FILE
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.raft.model.configuration import Configuration, Member
from molecule.raft.persistence.disk_files import replace_file
from molecule.wire.v1 import peer_pb2 as p


class MemberAddresses:
    """The address book of cluster members, updated whenever a Raft configuration takes effect."""

    def __init__(self, config: NodeConfig) -> None:
        self._http_address = config.http
        self._file = Path(config.data) / FILE
        self._by_node = {peer.id: peer.rpc for peer in config.peers}
        self._voters = config.voters
        self._learners: tuple[str, ...] = ()
        self.standby: tuple[str, ...] = ()
        """The sorted IDs of the standby replicas."""
        self.generation = 0
        """On a worker node, the latest cluster generation that any member has reported."""
        self._written = b""
        with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
            cached = json.loads(self._file.read_text(encoding="utf-8"))
            self._by_node |= {
                str(node): str(address) for node, address in cached["addresses"].items()
            }
            self._voters = tuple(str(voter) for voter in cached["voters"])
            if config.role == "worker":
                self.standby = tuple(str(node) for node in cached["standby"])
                self.generation = int(cached["generation"])

    @property
    def voters(self) -> tuple[str, ...]:
        """The sorted IDs of the voters known to this process."""
        return self._voters

    @property
    def learners(self) -> tuple[str, ...]:
        """The sorted IDs of the learners, which replicate the log but do not vote."""
        return self._learners

    def address_of(self, node: str) -> str | None:
        """Return the internal RPC address of `node`, or None if it is unknown."""
        return self._by_node.get(node)

    def add_if_unknown(self, node: str, address: str) -> None:
        """Record the address of `node` unless one is already known. The voters do not change."""
        # Known limit: the first address wins. A joining node cannot find a leader that rejoined
        # under a new address until leadership moves.
        self._by_node.setdefault(node, address)

    def to_members_reply(self, state: ClusterState, *, leader: str | None) -> p.MembersReply:
        """Return the voters and the leader as a reply for another node."""
        voters, standby = (
            [p.MembersReply.Voter(node=node, address=self.address_of(node) or "") for node in nodes]
            for nodes in (self._voters, self.standby)
        )
        return p.MembersReply(
            leader=leader or "",
            voters=voters,
            standby=standby,
            generation=state.generation.number,
            newest_rules=RULES_VERSION,
            http_address=self._http_address,
            wall_clock_ms=wall_ms(),
        )

    def adopt_reply(self, reply: p.MembersReply) -> bool:
        """Adopt the members in a reply. Return False if its sender's generation was superseded."""
        if reply.generation < self.generation:
            return False
        self.generation = reply.generation
        voters = tuple(Member(each.node, each.address) for each in reply.voters)
        standby = tuple(Member(each.node, each.address, standby=True) for each in reply.standby)
        self.update(Configuration(voters, standby))
        return True

    def update(self, configuration: Configuration) -> None:
        """Adopt the members of `configuration` and cache them on disk."""
        addresses = {node: address for node, address in configuration.addresses.items() if address}
        if not configuration.voters:
            return
        self._by_node |= addresses
        self._voters = configuration.voter_ids
        self._learners = configuration.learner_ids
        self.standby = configuration.standby_ids
        members = {"voters": self._voters, "standby": self.standby, "addresses": addresses}
        encoded = json.dumps({**members, "generation": self.generation}).encode()
        if encoded == self._written:
            # Worker nodes receive the members every second, and the write blocks the event loop.
            return
        # The file is only a cache, so a full disk must not stop a voter here.
        with contextlib.suppress(OSError):
            replace_file(self._file, encoded)
            self._written = encoded
