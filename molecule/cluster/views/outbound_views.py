"""Build the views of outbound allow lists, grants and credential bindings that workers receive."""

import orjson

from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.settings import credential_bindings, outbound_grants
from molecule.model.settings.credential_bindings import BindingPolicy, StoredBindings
from molecule.model.settings.outbound_grants import RECORDED, Grant, Grants
from molecule.model.settings.outbound_list import RECORD_KIND
from molecule.wire.v1 import worker_pb2 as w


def stored_list(state: ClusterState, environment: str) -> bytes:
    """Return the environment's encoded list, or empty bytes if it has none."""
    record = state.access.get(RECORD_KIND, environment)
    return b"" if record is None else record.value


def stored_grants(state: ClusterState, environment: str) -> set[Grant]:
    """Return the environment's stored grants."""
    return {
        Grant(**orjson.loads(record.value))
        for name, record in state.access.kinds.get(outbound_grants.RECORD_KIND, {}).items()
        if name.rpartition("/")[0] == environment
    }


def encoded_grants(state: ClusterState, environment: str) -> bytes:
    """Return the environment's encoded `Grants`, or empty bytes if they are not stored yet."""
    stored = stored_grants(state, environment)
    return Grants(stored).encode() if RECORDED in stored else b""


def binding_policy(state: ClusterState, environment: str) -> BindingPolicy:
    """Return the environment's credential bindings."""
    record = state.access.get(credential_bindings.RECORD_KIND, environment)
    local_names = sorted(
        name.name
        for name, credential in state.credentials.items()
        if name.environment == environment and not credential.actor.startswith(f"{HUB}:")
    )
    stored = StoredBindings.of_json(orjson.loads(record.value) if record else {})
    return BindingPolicy(stored, local_names)


def encoded_bindings(state: ClusterState, environment: str) -> bytes:
    """Return the environment's encoded `BindingPolicy`, or empty bytes if it has no bindings."""
    if state.access.get(credential_bindings.RECORD_KIND, environment) is None:
        return b""
    return orjson.dumps(binding_policy(state, environment))


def for_running_executions(state: ClusterState, node: Node | None) -> list[w.OutboundUpdate]:
    """Return the lists and bindings of the environments in which the node runs executions."""
    kinds = state.access.kinds
    if node is None or not (RECORD_KIND in kinds or credential_bindings.RECORD_KIND in kinds):
        return []
    updates = (
        w.OutboundUpdate(
            environment=name,
            version=state.credentials_version,
            outbound=stored_list(state, name),
            bindings=encoded_bindings(state, name),
        )
        for name in sorted({state.executions[execution].environment for execution in node.held})
    )
    return [update for update in updates if update.outbound or update.bindings]
