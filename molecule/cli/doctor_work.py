"""The `doctor` checks of triggers, executions, dead letters and connections.

This module does no I/O.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from molecule.cli.finding import HOUR_MS, Finding, lasting
from molecule.cli.looking import Seen
from molecule.model import extras

View = Mapping[str, Any]

_WAITS_LONG_S: Final = 300
_PARKED: Final = {
    "IN_DOUBT": "in doubt: an operator must confirm whether an effect happened",
    "QUARANTINED": "quarantined after crashing workers too often",
    "COMPENSATION_FAILED": "with a failed compensation",
    "HELD": "held after a restore, or until their node returns",
}
_WORDS: Final = re.compile(r"\b(?:type|connector|format):\s*[\"']?([\w.]+)")


def findings(seen: Seen, tests: Mapping[str, Sequence[View]]) -> Iterator[Finding]:
    """Yield the findings of all workload checks.

    `tests` maps `ENVIRONMENT/CONNECTION` to each node's connection test result.
    """
    yield from _triggers(seen)
    yield from _held_back(seen)
    yield from _waiting(seen)
    yield from _letters(seen)
    yield from _targets(tests)
    yield from _libraries(seen)


def _triggers(seen: Seen) -> Iterator[Finding]:
    for trigger in seen.items("triggers"):
        name = f"{trigger['environment']}/{trigger['process']}"
        told, state, node = f"trigger {name}", trigger["state"], trigger["node"]
        last_ms = trigger["last_success_at_ms"]
        ago = f"{lasting(seen.at_ms - last_ms)} ago" if last_ms else "never"
        show = f"molecule trigger show {trigger['process']} --environment {trigger['environment']}"
        match state:
            case "failing":
                because = (
                    f"failed {trigger['failures']} times in a row on {node} (last success: {ago})"
                )
                yield Finding("fault", told, f"{because}: {trigger['last_error']}", show)
            case "waiting":
                then = (
                    "check with `molecule node list` that a node with the required labels "
                    "and zone is up"
                )
                yield Finding("fault", told, "not running: no node can run it", then)
            case "paused":
                why = trigger["pause_reason"] or "no reason given"
                then = show.replace("show", "resume", 1)
                yield Finding("note", told, f"paused by {trigger['paused_by']}: {why}", then)
            case "held":
                because = "held since the cluster was restored"
                yield Finding("note", told, because, "molecule cluster held")
            case "running" | "listening":
                where = f"running on {node}" if node else "listening on every node"
                lag = f", {trigger['lag']} messages waiting" if trigger["lag"] else ""
                yield Finding("ok", told, f"{where}, last success: {ago}{lag}")
            case "off":
                yield Finding("ok", told, "disabled in its environment")
            case _:
                yield Finding("note", told, f"{state} on {node or 'no node'}", show)


def _held_back(seen: Seen) -> Iterator[Finding]:
    maintenance = seen.cluster["cluster"].get("maintenance", {})
    if maintenance.get("mode", "off") != "off":
        told = f"maintenance mode ({maintenance['mode']}) set by {maintenance['actor']}"
        yield Finding("note", "cluster", told, "molecule cluster maintenance off")
    for one in seen.items("processes"):
        if one["paused"]:
            where = f"--environment {one['environment']}"
            told = (
                f"{one.get('pause_mode') or 'pause'} by {one['paused_by']}: {one['pause_reason']}"
            )
            then = f"molecule process resume {one['process']} {where}"
            yield Finding("note", f"process {one['environment']}/{one['process']}", told, then)
    for one in seen.items("connections"):
        name = f"connection {one['environment']}/{one['connection']}"
        where = f"{one['connection']} --environment {one['environment']}"
        if one["steered"]:
            told = f"operator override ({one['steered']}), {one['waiting']} waiting"
            yield Finding("note", name, told, f"molecule connection show {where}")
        elif one["breaker_state"] not in ("none", "closed"):
            told = f"circuit breaker is {one['breaker_state']}, {one['waiting']} waiting"
            yield Finding("fault", name, told, f"molecule connection test {where}")


def _waiting(seen: Seen) -> Iterator[Finding]:
    cluster = seen.cluster["cluster"]
    counts = cluster.get("counts", {})
    for state, told in _PARKED.items():
        if counts.get(state):
            then = f"molecule execution list --state {state}, then molecule why ID"
            yield Finding("fault", "executions", f"{counts[state]} {told}", then)
    if cluster.get("conservation_gap"):
        told = f"{cluster['conservation_gap']} accepted executions are unaccounted for"
        yield Finding(
            "fault", "executions", told, "run `molecule support bundle` and report this as a bug"
        )
    oldest: Mapping[str, float] = {}
    if seen.leader is not None:
        samples = seen.leader.metrics.all("pending_oldest_seconds")
        oldest = {sample.labels["process"]: sample.value for sample in samples}
    for process, seconds in oldest.items():
        if seconds > _WAITS_LONG_S:
            told = f"an execution has been pending for {lasting(seconds * 1_000)}"
            then = (
                f"molecule execution list --process {process} --state PENDING, then molecule why ID"
            )
            yield Finding("fault", f"process {process}", told, then)
    if counts and not any(counts.get(state) for state in _PARKED):
        told = f"{counts['PENDING']} pending, {counts['ASSIGNED']} running, none needs an operator"
        yield Finding("ok", "executions", told)


def _letters(seen: Seen) -> Iterator[Finding]:
    """Report dead letters from the last hour as faults, and an older backlog as a note."""
    fresh: dict[str, int] = defaultdict(int)
    open_ones = seen.items("deadletters?state=open&limit=1000")
    for letter in open_ones:
        if letter["at_ms"] > seen.at_ms - HOUR_MS:
            fresh[letter["process"]] += 1
    for process, count in fresh.items():
        told = f"{count} new dead letters in the last hour"
        yield Finding(
            "fault", f"process {process}", told, f"molecule deadletter list --process {process}"
        )
    if open_ones and not fresh:
        told = f"{len(open_ones)} unresolved dead letters, none from the last hour"
        yield Finding("note", "documents", told, "molecule deadletter list")


def _targets(tests: Mapping[str, Sequence[View]]) -> Iterator[Finding]:
    for name, told in tests.items():
        environment, _, connection = name.partition("/")
        failed = [one for one in told if one["result"] not in ("ok", "not_tested")]
        if not failed:
            continue
        nodes = ", ".join(one["node"] for one in failed)
        is_nowhere = len(failed) == len(told)
        what = (
            "no node can reach the target system"
            if is_nowhere
            else f"target system unreachable from {nodes}"
        )
        why = failed[0]["error"]
        then = f"molecule connection test {connection} --environment {environment}"
        yield Finding("fault", f"connection {name}", f"{what}: {why}", then)
    if tests and all(one["result"] == "ok" for told in tests.values() for one in told):
        yield Finding(
            "ok", "targets", f"every node can reach the target systems of {len(tests)} connections"
        )


def _libraries(seen: Seen) -> Iterator[Finding]:
    for path, view in seen.cluster.items():
        if not path.endswith("/files"):
            continue
        environment = path.split("/")[1]
        words = {word for text in view.get("files", {}).values() for word in _WORDS.findall(text)}
        needed = extras.needed(words)
        for node in seen.nodes:
            for extra in sorted(needed & set(node.told("checkup").get("extras_missing", ()))):
                told = f"missing the `{extra}` libraries, which processes in {environment} need"
                then = (
                    f"on that machine, run pip install 'molecule-runtime[{extra}]', then "
                    "restart the node"
                )
                yield Finding("fault", node.id, told, then)
