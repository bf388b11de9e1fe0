"""Set and list retention policies and legal holds. The state machine enforces them."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict
from typing import Any, Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records import retention_policy
from molecule.cluster.state.records.retention_policy import LegalHold, RetentionPolicy
from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.model.operations import erasure
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.operations.erasure import HoldArguments, PolicyArguments
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.wire.v1 import commands_pb2 as c

POLICIES: Final = RecordKind(retention_policy.POLICY_KIND, RetentionPolicy)
HOLDS: Final = RecordKind(retention_policy.HOLD_KIND, LegalHold)


def check_environment(state: ClusterState, environment: str) -> None:
    """Raise `NotFound` unless the environment exists."""
    if environment not in state.environments:
        raise NotFound(f"there is no environment {environment}; see `molecule environment list`")


class RetentionPolicies:
    """Handles the operations on policies and holds."""

    def __init__(
        self, state: Callable[[], ClusterState], records: RecordStore, *, floor_ms: int
    ) -> None:
        self._state, self._records, self._floor_ms = state, records, floor_ms

    @handles_read(erasure.LIST_RETENTION_POLICIES)
    async def _list(self, environment: str, _query: Mapping[str, str]) -> View:
        return {
            "policies": list(self._views(POLICIES, "process", environment)),
            "holds": list(self._views(HOLDS, "name", environment)),
        }

    @handles_action(erasure.SET_RETENTION_POLICY)
    async def _set(self, call: ActionCall[PolicyArguments]) -> View:
        process, kept_ms = call.arguments.get("process", ""), call.arguments["kept_ms"]
        self._check_target(call.name, process, "a retention policy")
        policy = RetentionPolicy(kept_ms, call.arguments.get("documents_kept_ms", kept_ms))
        if policy.documents_kept_ms > kept_ms:
            raise InvalidInput("documents cannot be kept longer than their execution")
        if policy.documents_kept_ms < self._floor_ms:
            raise InvalidInput(
                f"a retention period must be at least {self._floor_ms // 1000} s, which is the "
                "setting retention.early_floor_ms"
            )
        return await self._commit(call, POLICIES.put(f"{call.name}/{process}", policy))

    @handles_action(erasure.UNSET_RETENTION_POLICY)
    async def _unset(self, call: ActionCall[erasure.CoveredProcessArguments]) -> View:
        name = f"{call.name}/{call.arguments.get('process', '')}"
        if self._records.get(POLICIES, name) is None:
            raise NotFound(f"{name.rstrip('/')} has no policy; see `molecule retention policies`")
        return await self._commit(call, POLICIES.delete(name))

    @handles_action(erasure.PLACE_HOLD)
    async def _hold(self, call: ActionCall[HoldArguments]) -> View:
        environment, process = call.name.partition("/")[0], call.arguments.get("process", "")
        self._check_target(environment, process, "a legal hold")
        existing = self._records.get(HOLDS, call.name)
        if existing is None:
            hold = LegalHold(process, call.reason)
            return await self._commit(call, HOLDS.put(call.name, hold, expected=0))
        if existing.process != process:
            raise Conflict(
                f"the hold {call.name} already covers {existing.process or 'all processes'}; "
                "place another hold under a new name"
            )
        return await self._list(environment, {})

    @handles_action(erasure.RELEASE_HOLD)
    async def _release(self, call: ActionCall[NoArguments]) -> View:
        if self._records.get(HOLDS, call.name) is None:
            raise NotFound(f"there is no hold {call.name}; see `molecule retention policies`")
        return await self._commit(call, HOLDS.delete(call.name))

    def _check_target(self, environment: str, process: str, feature: str) -> None:
        state = self._state()
        check_environment(state, environment)
        if not state.runs_here(environment, process):
            raise Conflict(
                f"{process or environment} runs only at sites; set {feature} at each site"
            )
        if process and (environment, process) not in state.deployments:
            raise NotFound(f"process {process} is not deployed in {environment}")

    async def _commit(self, call: ActionCall[Any], change: c.AccessChange) -> View:
        await self._records.commit(call.actor, [change], within_s=call.within_s)
        await call.wait_until_visible()
        return await self._list(call.name.partition("/")[0], {})

    def _views(self, kind: RecordKind[Any], name_field: str, only: str) -> Iterator[View]:
        for name, record in sorted(self._state().access.kinds.get(kind.name, {}).items()):
            environment, _, rest = name.partition("/")
            if only in ("", environment):
                yield {
                    "environment": environment,
                    name_field: rest,
                    **asdict(kind.decode(record)),
                    "actor": record.actor,
                    "changed_at_ms": record.changed_at_ms,
                }
