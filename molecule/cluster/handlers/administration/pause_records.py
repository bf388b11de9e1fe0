"""On a site, record the last pause or resume of each process, trigger and connection.

A resume leaves no other trace, and a delayed order from the hub must not undo it.
"""

from typing import Final

from molecule.cluster.handlers.administration.access_commands import store_record
from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.access import MANAGED_KIND, AccessRecord
from molecule.wire.v1 import commands_pb2 as wire

KIND: Final = "last_pause"
RESUMED: Final = b'"resumed"'
PAUSED_BY_HUB: Final = b'"paused_by_hub"'
PAUSED_LOCALLY: Final = b'"paused_locally"'


def record_name(environment: str, noun: str, name: str) -> str:
    """Return the record's name for a `process`, a `trigger` or a `connection`."""
    return f"{environment}/{noun}/{name}"


def record(
    state: ClusterState,
    changes: Changes,
    subject: tuple[str, str, str],
    actor: wire.Actor,
    *,
    is_paused: bool,
) -> None:
    """Record a command for the arguments of `record_name`, even if it has changed nothing."""
    is_managed = state.access.get(MANAGED_KIND, subject[0]) is not None
    # A site that has left an environment may be attached to it again.
    settings = state.environments.get(subject[0])
    was_managed = settings is not None and settings.actor.startswith("hub:")
    if not (is_managed or was_managed) or state.rules_version < replay_table.PAUSE_RECORDS:
        return
    name, value = record_name(*subject), RESUMED
    if is_paused:
        last = state.access.get(KIND, name)
        is_local = actor.kind != "hub" or (last is not None and last.value == PAUSED_LOCALLY)
        value = PAUSED_LOCALLY if is_local else PAUSED_BY_HUB
    entry = AccessRecord(value, state.index, state.time_ms, actor_text(actor))
    store_record(state, KIND, name, entry, changes)
