"""Keep commands of a new release out of the log until the upgrade is finalized.

Invariant: a node never finds a command in the log that its software does not know, because it would
have to stop. A leader of this release rejects such commands in `check_commands`. One of the last
release rejects a batch with an unknown command, so the forwarder sends such groups on their own.
"""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Final

from molecule.cluster.commands import required_rules
from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES, RULES_VERSION, ClusterState
from molecule.config import Limits
from molecule.definition.resources import new_fields
from molecule.model.errors import InvalidInput, MoleculeError, NeedsFinalize
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

FINALIZE_COMMAND: Final = "molecule upgrade finalize"


def check_commands(state: ClusterState, commands: Sequence[c.Command]) -> None:
    """Raise `NeedsFinalize` for the first command that needs a newer rules version."""
    if state.rules_version >= RULES_VERSION or not state.epoch:
        return
    for command in commands:
        # An old node would stop at this command, even if the others rejected it.
        if rules := command.activate_rules.rules:
            if old := feature_gates.old_nodes(state, rules=rules):
                raise old_nodes_error(old)
        elif (needed := required_rules(command)) > state.rules_version:
            kind = command.WhichOneof("kind") or ""
            raise needs_finalize_error(kind, feature_gates.old_nodes(state, rules=needed))


def check_components(state: ClusterState, versions: Sequence[w.BuiltVersion]) -> None:
    """Raise `NeedsFinalize` if a process uses a component that needs a newer rules version."""
    for built in versions:
        for name in built.components:
            if (needed := feature_gates.COMPONENTS.get(name, 0)) > state.rules_version:
                raise needs_finalize_error(
                    f"{name} in {built.process}", feature_gates.old_nodes(state, rules=needed)
                )


async def check_fields(state: ClusterState, files: Mapping[str, bytes], limits: Limits) -> None:
    """Raise `NeedsFinalize` if a file uses a field that needs a newer rules version."""
    if state.rules_version >= RULES_VERSION:
        return
    used = new_fields.find(files, limits, newer_than=state.rules_version)
    if (field := await asyncio.to_thread(next, used, None)) is not None:
        old = feature_gates.old_nodes(state, rules=field.rules)
        raise needs_finalize_error(f"{field.name} in {field.file}:{field.line}", old)


def needs_finalize_error(kind: str, old: Sequence[str]) -> NeedsFinalize:
    """Return an error that names the feature, the nodes to upgrade and the command to run."""
    instruction = f"upgrade {', '.join(old)} first, then run" if old else "run"
    message = (
        f"{kind} is available only after the upgrade is finalized: "
        f"{instruction} `{FINALIZE_COMMAND}`"
    )
    return NeedsFinalize(message, command=FINALIZE_COMMAND, kind=kind, old_nodes=list(old))


def old_nodes_error(old: Sequence[str]) -> NeedsFinalize:
    """Return the error that refuses to finalize an upgrade which these nodes still lack."""
    message = f"not all nodes run the new version: upgrade {', '.join(old)} first"
    return NeedsFinalize(
        message, command=FINALIZE_COMMAND, kind="activate_rules", old_nodes=list(old)
    )


def newest_command_kind(commands: Sequence[c.Command]) -> str:
    """Return the kind of the first command that the last release does not know, or ''."""
    for command in commands:
        if required_rules(command) > OLDEST_LIVE_RULES:
            return command.WhichOneof("kind") or ""
    return ""


def translate_old_leader_error(error: MoleculeError, kind: str, leader: str) -> MoleculeError:
    """Convert an older leader's rejection of an unknown command to `NeedsFinalize`."""
    return needs_finalize_error(kind, (leader,)) if kind and type(error) is InvalidInput else error
