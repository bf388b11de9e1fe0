"""Find the triggers that may keep running when an environment's settings are replaced."""

import hashlib
from itertools import islice
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState, TriggerAssignment
from molecule.definition.resources.process_settings import ProcessSettings
from molecule.wire.v1 import commands_pb2 as c

_LISTED_MAX: Final = 20_000
"""The most triggers that fit in one log entry. Any others restart."""


def find(
    state: ClusterState, environment: str, current: bytes, wanted: bytes
) -> c.UnaffectedTriggers | None:
    """Return the triggers whose processes read the same from both settings."""
    if current in (b"", wanted):
        return None
    before, after = ProcessSettings(current), ProcessSettings(wanted)

    def is_unaffected(trigger: TriggerAssignment) -> bool:
        used = [gate.connection for gate in state.versions[trigger.process, trigger.version].gates]
        return before.digest(trigger.process, used) == after.digest(trigger.process, used)

    unaffected = c.UnaffectedTriggers(environment_digest=hashlib.sha256(current).hexdigest())
    running = (each for each in state.triggers.values() if each.environment == environment)
    for trigger in islice(filter(is_unaffected, running), _LISTED_MAX):
        unaffected.triggers.add(process=trigger.process, version=trigger.version)
    return unaffected
