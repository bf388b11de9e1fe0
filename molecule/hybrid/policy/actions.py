"""Show and change a site's policy, at the site."""

from collections.abc import Mapping

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.monitoring.report_builder import policy_of
from molecule.hybrid.policy import changes, stored_policy
from molecule.hybrid.policy.stored_policy import RECORD_NAME, STORED_POLICY, StoredPolicy
from molecule.model.errors import Conflict
from molecule.model.operations.hybrid.site_policy import (
    GET_SITE_POLICY,
    SET_SITE_POLICY,
    PolicyArguments,
)
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read


class PolicyActions:
    """Handles these operations on any voter, also before the cluster is enrolled."""

    def __init__(self, context: HybridContext) -> None:
        self._context, self._file = context, context.config.site

    @handles_read(GET_SITE_POLICY)
    async def _show(self, _name: str, _query: Mapping[str, str]) -> View:
        self._refuse_at_hub()
        return self._view(self._stored())

    @handles_action(SET_SITE_POLICY)
    async def _set(self, call: ActionCall[PolicyArguments]) -> View:
        context = self._context
        await context.catch_up()
        self._refuse_at_hub()
        version = context.records.version(STORED_POLICY, RECORD_NAME)
        policy = changes.apply(self._file, self._stored(), call.arguments)
        changes.require_readable(policy, rules=context.state().rules_version)
        view = self._view(policy)
        await commit(
            context, STORED_POLICY.put(RECORD_NAME, policy, expected=version), by=call.actor
        )
        return view

    def _refuse_at_hub(self) -> None:
        if self._context.config.hub is not None and self._context.uplink() is None:
            raise Conflict(
                "this cluster is a hub, and each site sets its own policy; run the command at the "
                "site, or read its policy here with `molecule site show NAME`"
            )

    def _stored(self) -> StoredPolicy:
        return self._context.records.get(STORED_POLICY, RECORD_NAME) or StoredPolicy()

    def _view(self, stored: StoredPolicy) -> View:
        return {
            **policy_of(stored_policy.effective(self._file, stored)).model_dump(mode="json"),
            "set_by_command": sorted(stored.settings),
            "limited_by_file": sorted(stored_policy.settings_in(self._file)),
        }
