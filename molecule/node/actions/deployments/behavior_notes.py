"""Name the processes that behave differently than on an earlier release or on a new cluster.

Each kind of difference gets one note, however many processes it concerns.
"""

from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Final

from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition import package_marks
from molecule.definition.resources import changed_behavior
from molecule.definition.syntax.warning_codes import CHANGED_BEHAVIOR
from molecule.model.naming.ids import ProcessName
from molecule.node.clocks.time_slices import in_slices
from molecule.wire.v1 import worker_pb2 as w

_NAMED_MAX: Final = 20


async def for_build(state: ClusterState, versions: Sequence[w.BuiltVersion]) -> list[str]:
    """Return the notes for the versions of a deployment."""
    if state.rules_version < feature_gates.RELEASE_0_8:
        return []  # The cluster would refuse some of the settings that the notes name.
    changed: dict[str, list[str]] = defaultdict(list)
    pinned, cascading = list[str](), dict[str, None]()
    async for built in in_slices(versions):
        has_mark = package_marks.allows_cascades(built.package)
        for one in built.changed_steps:
            if one.change == changed_behavior.DEFAULTS_OF_0_5:
                pinned.append(built.process)
            elif has_mark and one.change == changed_behavior.CASCADES:
                cascading[built.process] = None
            elif _applies(state, built.process, one):
                changed[one.change].append(built.process + (one.step and f" (step {one.step})"))
    notes = [
        f"{_listed(changed[name])}: since {change.release}, {change.what}. {change.choice}"
        for name, change in changed_behavior.CHANGES.items()
        if name in changed
    ]
    if notes:
        notes[-1] += (
            f" To end such a note without a setting, add `accept_warnings: [{CHANGED_BEHAVIOR}]`."
        )
    if cascading:
        notes.append(_history_note(cascading, "`sql.replace` lets foreign keys cascade", "0.6.0"))
    if pinned:
        notes.append(_history_note(pinned, "the defaults of release 0.5.0 apply", "0.5.0"))
    return notes


def _applies(state: ClusterState, process: str, step: w.ChangedStep) -> bool:
    """Return whether the process may have been written for the earlier behavior."""
    if (change := changed_behavior.CHANGES.get(step.change)) is None:
        return False
    name, rules = ProcessName(process), changed_behavior.RULES[change.release]
    stored = (state.versions[name, one] for one in state.versions_of.get(name, ()))
    since_ms = min(
        (x.at_ms for reached, x in state.upgrades.items() if reached >= rules), default=0
    )
    return step.is_always_noted or any(one.put_at_ms < since_ms for one in stored)


def _history_note(processes: Collection[str], what: str, release: str) -> str:
    selection = " ".join(f"--process {name}" for name in list(processes)[:_NAMED_MAX])
    return (
        f"{_listed(processes)}: {what} only because this cluster had the process before an "
        "upgrade. A new cluster would run the same files differently. To write the behavior into "
        f"them, run `molecule process upgrade --written-for {release} {selection}`."
    )


def _listed(names: Collection[str]) -> str:
    more = f" and {len(names) - _NAMED_MAX:,} more" if len(names) > _NAMED_MAX else ""
    return ", ".join(list(names)[:_NAMED_MAX]) + more
