"""Set the quota and the promotion rule of an environment."""

from collections.abc import Callable, Mapping
from dataclasses import asdict, replace
from typing import Any, Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.quota import QUOTA_KIND, RATE_KIND, Quota
from molecule.model.operations import environments
from molecule.node.access.promotion_rules import RULES, PromotionRule
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.environments import require_environment
from molecule.wire.v1 import commands_pb2 as c

_QUOTAS: Final = RecordKind(QUOTA_KIND, Quota)


class EnvironmentPolicyActions:
    """Changes the fields that a request names, and removes a policy that limits nothing."""

    def __init__(self, records: RecordStore, state: Callable[[], ClusterState]) -> None:
        self._records, self._state = records, state

    @handles_action(environments.SET_QUOTA)
    async def _set_quota(self, call: ActionCall[environments.QuotaArguments]) -> View:
        quota = self._updated(_QUOTAS, call.name, call.arguments)
        is_empty = quota == Quota(rate_per_ms=quota.rate_per_ms)
        changes = [self._write(_QUOTAS, call.name, None if is_empty else quota)]
        if call.arguments.keys() & {"rate", "rate_per_ms"}:
            # Submissions were counted in units of the previous rate.
            changes.append(c.AccessChange(kind=RATE_KIND, name=call.name))
        return await self._commit(call, changes)

    @handles_action(environments.SET_PROMOTION_RULE)
    async def _set_rule(self, call: ActionCall[environments.PromotionRuleArguments]) -> View:
        rule = self._updated(RULES, call.name, call.arguments)
        is_empty = rule == PromotionRule()
        return await self._commit(call, [self._write(RULES, call.name, None if is_empty else rule)])

    def _updated[PolicyT: (Quota, PromotionRule)](
        self, kind: RecordKind[PolicyT], environment: str, arguments: Mapping[str, Any]
    ) -> PolicyT:
        require_environment(self._state(), environment)
        current = self._records.get(kind, environment) or kind.value_type()
        named = {name: arguments[name] for name in asdict(current) if name in arguments}
        return replace(current, **named)

    def _write[PolicyT: (Quota, PromotionRule)](
        self, kind: RecordKind[PolicyT], environment: str, value: PolicyT | None
    ) -> c.AccessChange:
        expected = self._records.version(kind, environment)
        if value is None:
            return kind.delete(environment, expected=expected)
        return kind.put(environment, value, expected=expected)

    async def _commit(self, call: ActionCall[Any], changes: list[c.AccessChange]) -> View:
        await self._records.commit(call.actor, changes, within_s=call.within_s)
        return await call.read_back(environments.GET_ENVIRONMENT, call.name)
