"""Store credential bindings, and bind a site's own secrets to the destinations that they have.

Invariant: once a hub has deployed to an environment, no request of the hub adds a destination to a
secret of the site.
"""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, replace
from typing import Final

from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.access import VALUE_BYTES_MAX
from molecule.cluster.views import outbound_views
from molecule.model.errors import Conflict
from molecule.model.settings import credential_bindings
from molecule.model.settings.credential_bindings import (
    BindingPolicy,
    CredentialUse,
    Entries,
    StoredBindings,
    entries_of,
)
from molecule.node.access.records import site_attachment_records
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.tenants import destination_checks
from molecule.node.tenants.destination_checks import Uses

_BINDINGS: Final = RecordKind(credential_bindings.RECORD_KIND, StoredBindings)
_COMMIT_S: Final = 8.0


@dataclass(frozen=True, slots=True)
class BindingChange:
    """The bindings of an environment before and after a change."""

    environment: str
    before: StoredBindings
    after: StoredBindings


@dataclass(frozen=True, slots=True)
class BindingStore:
    """Reads and changes the bindings of all environments."""

    records: RecordStore
    state: Callable[[], ClusterState]
    sources: SourceQueries
    catch_up: Callable[[], Awaitable[None]] | None = None
    is_regulated: bool = False

    def policy(self, environment: str) -> BindingPolicy:
        """Return the bindings that workers enforce now."""
        return outbound_views.binding_policy(self.state(), environment)

    async def commit(self, actor: Actor, change: BindingChange) -> None:
        """Store a change. Raises `Conflict` after a concurrent one."""
        environment = change.environment
        current = self.policy(environment).stored
        if change.after in (change.before, current):
            return
        if current != change.before:
            raise Conflict(f"the credential bindings of {environment} have just changed; try again")
        version = self.records.version(_BINDINGS, environment)
        record = (
            _BINDINGS.delete(environment, expected=version)
            if change.after == StoredBindings()
            else _BINDINGS.put(environment, change.after, expected=version)
        )
        if len(record.value) > VALUE_BYTES_MAX:
            raise Conflict(
                f"the credential bindings of {environment} exceed {VALUE_BYTES_MAX} bytes; use "
                "wildcards, or unbind unused credentials"
            )
        await self.records.commit(actor, [record], within_s=_COMMIT_S)
        if self.catch_up is not None:
            await self.catch_up()

    async def check_deployment(
        self, environment: str, packages: Iterable[bytes], settings: bytes, *, is_from_hub: bool
    ) -> BindingChange:
        """Raise `InvalidProcess` for a refused destination, or return the change to commit."""
        uses = Uses()
        if is_from_hub or destination_checks.is_restricted(self.state(), environment):
            uses = await Uses.of_packages(self.sources, packages, settings)
        if is_from_hub:
            return await self.check_from_hub(environment, uses)
        policy = self.policy(environment)
        # A local deployment takes the environment back from its former hub.
        return self._check(environment, uses, policy, StoredBindings(policy.stored.bound))

    async def check_from_hub(self, environment: str, uses: Uses) -> BindingChange:
        """Like `check_deployment`, for a deployment that the hub has sent or plans."""
        policy = self.policy(environment)
        in_use = policy.stored.in_use
        if self._is_empty(environment):
            in_use = {} if self.is_regulated else _local_entries(policy, uses.credentials)
        elif in_use is None:
            in_use = _local_entries(policy, await self._uses(environment, with_unfinished=True))
        return self._check(environment, uses, policy, replace(policy.stored, in_use=in_use))

    def _check(
        self, environment: str, uses: Uses, policy: BindingPolicy, after: StoredBindings
    ) -> BindingChange:
        planned = replace(policy, stored=after)
        destination_checks.require_allowed(self.state(), environment, uses, planned)
        return BindingChange(environment, policy.stored, after)

    async def follow_hub(self, actor: Actor, environment: str, from_hub: Entries) -> None:
        """Store the hub's bindings, and bind the secrets that are in use but still unbound."""
        policy = self.policy(environment)
        after = replace(policy.stored, from_hub=from_hub)
        if after.in_use is None and not self._is_empty(environment):
            uses = await self._uses(environment, with_unfinished=True)
            after = replace(after, in_use=_local_entries(policy, uses))
        await self.commit(actor, BindingChange(environment, policy.stored, after))

    async def adopt(self, actor: Actor, environment: str, name: str) -> None:
        """Bind a credential that a site's operator is creating to its deployed destinations.

        Under the regulated profile, the operator must name the destinations instead.
        """
        policy = self.policy(environment)
        before = policy.stored
        if before.in_use is None or policy.is_local(name) or self.is_regulated:
            return
        uses = await self._uses(environment, with_unfinished=False)
        added = entries_of(use for use in uses if use.credential == name)
        after = replace(before, in_use=before.in_use | added)
        await self.commit(actor, BindingChange(environment, before, after))

    async def deployed_names(self, environment: str) -> set[str]:
        """Return the credentials that the active versions and settings refer to."""
        return {use.credential for use in await self._uses(environment, with_unfinished=False)}

    def _is_empty(self, environment: str) -> bool:
        """Return whether the environment awaits its first deployment. A hub cannot restore that."""
        state = self.state()
        settings = state.environments.get(environment)
        return settings is None or not (
            site_attachment_records.is_from_hub(settings.actor)
            or any(name == environment for name, _ in state.deployments)
        )

    async def _uses(self, environment: str, *, with_unfinished: bool) -> Iterable[CredentialUse]:
        """Return the uses of the active versions, and optionally of unfinished executions."""
        state, sources = self.state(), self.sources
        if environment not in state.environments:
            return ()
        names = {(each.process, each.version) for each in state.deployed_in(environment)}
        if with_unfinished:
            names.update(
                (each.process, each.version)
                for each in state.executions.values()
                if each.environment == environment
            )
        versions = [state.versions[name] for name in names if name in state.versions]
        packages = [await sources.package(version) for version in versions]
        settings = await sources.settings(environment)
        return (await Uses.of_packages(sources, packages, settings)).credentials


def _local_entries(policy: BindingPolicy, uses: Iterable[CredentialUse]) -> Entries:
    return entries_of(use for use in uses if policy.is_local(use.credential))
