"""Show and change the destinations to which credentials are bound."""

from collections.abc import Mapping
from dataclasses import replace

from molecule.cluster.state.records.credential import CredentialName
from molecule.cluster.views import outbound_views
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.naming.credential_references import is_name, is_reference
from molecule.model.operations import environments
from molecule.model.settings.credential_bindings import (
    BindingPolicy,
    Entries,
    normalize_reference,
    parse_entry,
)
from molecule.model.settings.outbound_grants import Grants
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.tenants.binding_store import BindingChange, BindingStore


class BindingHandlers:
    """Handles the operations on bindings. A binding may precede and outlive its credential."""

    def __init__(self, store: BindingStore) -> None:
        self._store = store

    @handles_read(environments.LIST_BINDINGS)
    async def _handle_list(self, environment: str, _query: Mapping[str, str]) -> View:
        policy, credentials = self._store.policy(environment), self._store.state().credentials
        references = {name.name for name in credentials if name.environment == environment}
        references.update(policy.stored.bound, policy.stored.in_use or ())
        items = [self._view(environment, policy, reference) for reference in sorted(references)]
        return {"items": items, "next": None}

    @handles_action(environments.CHANGE_BINDING)
    async def _handle_change(self, call: ActionCall[environments.BindingArguments]) -> View:
        environment, mode = call.name, call.arguments.get("mode", "replace")
        reference = normalize_reference(call.arguments["credential"])
        if not is_reference(reference):
            raise InvalidInput(
                "credential: must be a name such as crm-token, env:NAME, file:PATH or "
                "vault:PATH#FIELD",
                field="credential",
            )
        entries = set(map(parse_entry, call.arguments.get("destinations", ())))
        if bool(entries) == (mode == "remove"):
            raise InvalidInput(
                "destinations: name at least one to bind a credential, and none to unbind it",
                field="destinations",
            )
        policy = self._store.policy(environment)
        before = policy.stored
        if mode == "remove":
            in_use = before.in_use and _without(before.in_use, reference)
            after = replace(before, bound=_without(before.bound, reference), in_use=in_use)
            if after == before:
                raise NotFound(f"this cluster has no binding of {reference} in {environment}")
        else:
            if mode == "add" and (current := policy.binding(reference)):
                entries.update(current.destinations)
            elif mode == "add":
                granted = outbound_views.stored_grants(self._store.state(), environment)
                entries.update(Grants(granted).destinations_of(reference))
            after = replace(before, bound=before.bound | {reference: tuple(sorted(entries))})
        await self._store.commit(call.actor, BindingChange(environment, before, after))
        return self._view(environment, replace(policy, stored=after), reference)

    def _view(self, environment: str, policy: BindingPolicy, reference: str) -> View:
        binding = policy.binding(reference)
        is_set = CredentialName(environment, reference) in self._store.state().credentials
        return {
            "environment": environment,
            "credential": reference,
            "is_set": is_set if is_name(reference) else None,
            "restricted": binding is not None,
            "destinations": list(binding.destinations) if binding else [],
            "source": binding.source if binding else None,
        }


def _without(entries: Entries, reference: str) -> Entries:
    return {name: allowed for name, allowed in entries.items() if name != reference}
