"""The `doctor` checks of triggers, executions, dead letters and connections.

This module does no I/O.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from molecule.cli.client.cluster_snapshot import ClusterSnapshot
from molecule.cli.client.doctor_finding import HOUR_MS, Finding, format_duration
from molecule.cli.client.output import pluralize
from molecule.client import routes
from molecule.model.runtime.versions import hold_actors
from molecule.model.settings import optional_extras

View = Mapping[str, Any]

_PENDING_MAX_S: Final = 300
_PARKED: Final = {
    "IN_DOUBT": "in doubt: an operator must confirm whether an effect happened",
    "QUARANTINED": "quarantined after crashing workers too often",
    "COMPENSATION_FAILED": "with a failed compensation",
    "HELD": "held after a restore, or until their node returns",
}
OPEN_DEAD_LETTERS_PATH: Final = f"{routes.LIST_DEAD_LETTERS.path()}?state=open&limit=1000"
_JAVASCRIPT: Final = re.compile(r"\blanguage:\s*[\"']?javascript\b")
_COMPONENT_NAMES: Final = re.compile(r"\b(?:type|connector|format):\s*[\"']?([\w.]+)")


def findings(snapshot: ClusterSnapshot, tests: Mapping[str, Sequence[View]]) -> Iterator[Finding]:
    """Yield the findings of all workload checks.

    `tests` maps `ENVIRONMENT/CONNECTION` to each node's connection test result.
    """
    yield from _triggers(snapshot)
    yield from _overrides(snapshot)
    yield from _stuck_executions(snapshot)
    yield from _dead_letters(snapshot)
    yield from _targets(tests)
    yield from _libraries(snapshot)


def _triggers(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    for trigger in snapshot.items("triggers"):
        name = f"{trigger['environment']}/{trigger['process']}"
        subject, state, node = f"trigger {name}", trigger["state"], trigger["node"]
        last_ms = trigger["last_success_at_ms"]
        ago = f"{format_duration(snapshot.at_ms - last_ms)} ago" if last_ms else "never"
        show = f"molecule trigger show {trigger['process']} --environment {trigger['environment']}"
        match state:
            case "failing":
                because = (
                    f"failed {trigger['failures']} times in a row on {node} (last success: {ago})"
                )
                yield Finding("fault", subject, f"{because}: {trigger['last_error']}", show)
            case "waiting":
                hint = (
                    "check with `molecule node list` that a node with the required labels "
                    "and zone is up"
                )
                yield Finding("fault", subject, "not running: no node can run it", hint)
            case "paused":
                why = trigger["pause_reason"] or "no reason given"
                hint = show.replace("show", "resume", 1)
                yield Finding("note", subject, f"paused by {trigger['paused_by']}: {why}", hint)
            case "throttled":
                because = "throttled: new input stays in the source while executions are queued"
                yield Finding("note", subject, because, show)
            case "held":
                because = "held since the cluster was restored"
                yield Finding("note", subject, because, "molecule cluster held")
            case "listening" | "running" if trigger.get("refusing"):
                because = f"refused its latest input (last success: {ago})"
                yield Finding("note", subject, f"{because}: {trigger['last_refusal']}", show)
            case "listening":
                yield Finding("ok", subject, "listening on every node")
            case "running":
                where = f"running on {node}"
                lag = f", {trigger['lag']} messages waiting" if trigger["lag"] else ""
                yield Finding("ok", subject, f"{where}, last success: {ago}{lag}")
            case "off":
                yield Finding("ok", subject, "disabled in its environment")
            case _:
                yield Finding("note", subject, f"{state} on {node or 'no node'}", show)


def _overrides(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    maintenance = snapshot.cluster["cluster"].get("maintenance", {})
    if maintenance.get("mode", "off") != "off":
        message = f"maintenance mode ({maintenance['mode']}) set by {maintenance['actor']}"
        yield Finding("note", "cluster", message, "molecule cluster maintenance off")
    for entry in snapshot.items("processes"):
        if entry["paused"]:
            where = f"--environment {entry['environment']}"
            message = (
                f"{entry.get('pause_mode') or 'pause'} by {entry['paused_by']}: "
                f"{entry['pause_reason']}"
            )
            hint = hold_actors.next_command(entry["paused_by"], f"{entry['process']} {where}")
            yield Finding(
                "note", f"process {entry['environment']}/{entry['process']}", message, hint
            )
    for entry in snapshot.items("connections"):
        name = f"connection {entry['environment']}/{entry['connection']}"
        where = f"{entry['connection']} --environment {entry['environment']}"
        if entry["steered"]:
            message = f"operator override ({entry['steered']}), {entry['waiting']} waiting"
            yield Finding("note", name, message, f"molecule connection show {where}")
        elif entry["breaker_state"] not in ("none", "closed"):
            message = f"circuit breaker is {entry['breaker_state']}, {entry['waiting']} waiting"
            yield Finding("fault", name, message, f"molecule connection test {where}")


def _stuck_executions(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    cluster = snapshot.cluster["cluster"]
    counts = cluster.get("counts", {})
    for state, message in _PARKED.items():
        if counts.get(state):
            hint = f"molecule execution list --state {state}, then molecule why ID"
            yield Finding("fault", "executions", f"{counts[state]} {message}", hint)
    if cluster.get("conservation_gap"):
        message = f"{cluster['conservation_gap']} accepted executions are unaccounted for"
        yield Finding(
            "fault", "executions", message, "run `molecule support bundle` and report this as a bug"
        )
    for sample in snapshot.leader.metrics.all("records_unexplained") if snapshot.leader else ():
        message = f"records unaccounted for since yesterday: {sample.value:,.0f}"
        hint = "molecule balance --environment {environment} --process {process}"
        yield Finding(
            "fault", f"process {sample.labels['process']}", message, hint.format_map(sample.labels)
        )
    oldest: Mapping[str, float] = {}
    if snapshot.leader is not None:
        samples = snapshot.leader.metrics.all("pending_oldest_seconds")
        # Sorted, so that the longest wait among a process's environments is kept.
        by_age = sorted(samples, key=lambda sample: sample.value)
        oldest = {sample.labels["process"]: sample.value for sample in by_age}
    for process, seconds in oldest.items():
        if seconds > _PENDING_MAX_S:
            message = f"an execution has been pending for {format_duration(seconds * 1_000)}"
            hint = (
                f"molecule execution list --process {process} --state PENDING, then molecule why ID"
            )
            yield Finding("fault", f"process {process}", message, hint)
    if counts and not any(counts.get(state) for state in _PARKED):
        message = (
            f"{counts['PENDING']} pending, {counts['ASSIGNED']} running, none needs an operator"
        )
        yield Finding("ok", "executions", message)


def _dead_letters(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    """Report dead letters from the last hour as faults, and an older backlog as a note."""
    fresh: dict[str, int] = defaultdict(int)
    path = OPEN_DEAD_LETTERS_PATH.removeprefix(routes.PREFIX)
    unresolved = snapshot.items(path)
    if snapshot.cluster.get(path, {}).get("next"):
        message = f"only {len(unresolved):,} of the unresolved dead letters were checked"
        yield Finding("note", "dead letters", message, "molecule deadletter list")
    for dead_letter in unresolved:
        if dead_letter["at_ms"] > snapshot.at_ms - HOUR_MS:
            fresh[dead_letter["process"]] += 1
    for process, count in fresh.items():
        message = f"{count} new dead letters in the last hour"
        yield Finding(
            "fault", f"process {process}", message, f"molecule deadletter list --process {process}"
        )
    if unresolved and not fresh:
        message = f"{len(unresolved)} unresolved dead letters, none from the last hour"
        yield Finding("note", "documents", message, "molecule deadletter list")


def _targets(tests: Mapping[str, Sequence[View]]) -> Iterator[Finding]:
    for name, results in tests.items():
        environment, _, connection = name.partition("/")
        failed = [entry for entry in results if entry["result"] not in ("ok", "not_tested")]
        if not failed:
            continue
        nodes = ", ".join(entry["node"] for entry in failed)
        all_failed = len(failed) == len(results)
        what = (
            "no node can reach the target system"
            if all_failed
            else f"target system unreachable from {nodes}"
        )
        why = failed[0]["error"]
        hint = f"molecule connection test {connection} --environment {environment}"
        yield Finding("fault", f"connection {name}", f"{what}: {why}", hint)
    if tests and all(entry["result"] == "ok" for results in tests.values() for entry in results):
        connections = pluralize(len(tests), "connection")
        yield Finding("ok", "targets", f"every node can reach the target systems of {connections}")


def _script_extras(files: dict[str, str]) -> set[str]:
    """Return the extras for the languages of the `script` steps and custom functions."""
    extras = set()
    for path, text in files.items():
        in_javascript = len(_JAVASCRIPT.findall(text))
        if in_javascript or path.endswith(".js"):
            extras.add("javascript")
        if _COMPONENT_NAMES.findall(text).count("script") > in_javascript:
            extras.add("script")
    return extras


def _libraries(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    for path, view in snapshot.cluster.items():
        if not path.endswith("/files"):
            continue
        environment = path.split("/")[1]
        words = {
            word
            for text in view.get("files", {}).values()
            for word in _COMPONENT_NAMES.findall(text)
        }
        needed = optional_extras.required_extras(words) | _script_extras(view.get("files", {}))
        members = {item["id"]: item for item in snapshot.cluster["cluster"].get("nodes", ())}
        for node in snapshot.nodes:
            if members.get(node.id, {}).get("witness"):
                continue
            for extra in sorted(needed & set(node.response("checkup").get("extras_missing", ()))):
                message = f"missing the `{extra}` libraries, which processes in {environment} need"
                hint = (
                    f"on that machine, {optional_extras.install_hint(extra)}, then restart the node"
                )
                # The scheduler sends the work to the nodes that have the extra.
                is_covered = any(
                    item["up"] and not item.get("witness") and extra in item.get("installed", ())
                    for item in members.values()
                )
                yield Finding("note" if is_covered else "fault", node.id, message, hint)
