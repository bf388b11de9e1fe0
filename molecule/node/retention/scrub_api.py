"""Serve operators' requests to scrub the voters' disks and to rotate their storage keys."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass

from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import Conflict
from molecule.model.naming.ids import NodeId
from molecule.model.operations.administration.cluster import (
    GET_SCRUB,
    ROTATE_STORAGE_KEYS,
    START_SCRUB,
)
from molecule.model.operations.declaration.base import NoArguments
from molecule.node.access.encryption import ENCRYPTION
from molecule.node.access.records.record_store import RecordStore
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.retention.scrub_records import (
    REPORTS,
    REQUESTS,
    ROTATE_KEY,
    SCRUB,
    ScrubReport,
    ScrubRequest,
)


@dataclass(frozen=True)
class ScrubApi:
    """The scrub operations behind the gateway service."""

    config: NodeConfig
    state: Callable[[], ClusterState]
    records: RecordStore
    members: Callable[[], Sequence[str]]

    @handles_read(GET_SCRUB)
    async def _show(self, _name: str, _query: Mapping[str, str]) -> View:
        return self.status()

    @handles_action(START_SCRUB)
    async def _start(self, call: ActionCall[NoArguments]) -> View:
        await self.request(call.actor)
        return await call.read_back(GET_SCRUB, "", must_catch_up=True)

    @handles_action(ROTATE_STORAGE_KEYS)
    async def _rotate(self, call: ActionCall[NoArguments]) -> View:
        if not self.records.all(ENCRYPTION):
            raise Conflict(
                "there is no storage key to rotate, because encryption at rest is off: run "
                "`molecule environment encryption enable`"
            )
        await self.request(call.actor, ROTATE_KEY)
        return await call.read_back(GET_SCRUB, "", must_catch_up=True)

    async def request(self, actor: Actor, *also: str) -> None:
        """Make every voter scrub now, or when it returns."""
        changes = [REQUESTS.put(name, ScrubRequest()) for name in (SCRUB, *also)]
        await self.records.commit(actor, changes, within_s=self.config.limits.report_ms_max / 1000)

    def status(self) -> View:
        """Return the latest requests, and each voter's and learner's report."""
        nodes, reports = self.state().nodes, self.records.all(REPORTS)
        return {
            "within_ms": self.config.retention.scrub_within_ms,
            "requested_index": self.records.version(REQUESTS, SCRUB),
            "key_rotation": self.records.version(REQUESTS, ROTATE_KEY),
            "voters": [
                {
                    "node": name,
                    "online": (node := nodes.get(NodeId(name))) is not None and node.is_up,
                    "standby": node is not None and node.standby,
                    **asdict(reports.get(name, ScrubReport())),
                }
                for name in sorted(self.members())
            ],
        }
