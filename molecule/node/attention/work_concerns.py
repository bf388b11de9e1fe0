"""Find the concerns about processes and their executions. The module is pure."""

from collections.abc import Iterator
from typing import Final

from molecule.model.alerting.problems import ProblemName
from molecule.model.responses.attention import Concern, ConcernKind, Urgency
from molecule.model.sync.links import NEEDS_PERSON
from molecule.node.attention.sources import Sources, plural, some, with_places
from molecule.node.operation_handlers import View

PARKED: Final = {
    "IN_DOUBT": ("with a step in doubt", "Check whether the request reached its target"),
    "COMPENSATION_FAILED": ("not fully undone", "A compensation failed"),
    "QUARANTINED": ("quarantined", "Workers crashed repeatedly"),
    "HELD": ("held", "Waiting for a lost node or a release"),
}
"""The description and the advice for each state in which an execution waits for a person."""


def find(sources: Sources) -> Iterator[Concern]:
    """Yield the concerns of those who run the processes."""
    yield from _stopped(sources)
    yield from _parked(sources)
    yield from _failures(sources)
    yield from _connections(sources)
    yield from filter(None, map(_sync, sources.items("syncs")))
    yield from _decisions(sources)


def _concern(kind: ConcernKind, urgency: Urgency, title: str, text: str, command: str) -> Concern:
    return Concern(kind=kind, urgency=urgency, title=title, text=text, command=command)


def _stopped(sources: Sources) -> Iterator[Concern]:
    if held := sources.problems(ProblemName.WORK_HELD):
        yield _concern(
            "held",
            "urgent",
            f"{plural(len(held), 'process is', 'processes are')} on hold after a restore",
            f"Check what the targets already have, and then release {with_places(held)}",
            "molecule cluster held",
        )
    if paused := sources.problems(ProblemName.PROCESS_PAUSED):
        title = f"{plural(len(paused), 'process is', 'processes are')} paused"
        yield _concern("process", "problem", title, with_places(paused), "molecule process list")
    command = "molecule trigger list"
    names = {(each["environment"], each["process"]) for each in held}
    if stopped := _triggers(sources, "failing") + [
        each
        for each in _triggers(sources, "held")
        if each.get("site") or (each["environment"], each["process"]) not in names
    ]:
        title = f"{plural(len(stopped), 'trigger')} not starting work"
        yield _concern("trigger", "urgent", title, with_places(stopped), command)
    # The list of triggers also has those that were paused at one site.
    if paused := _triggers(sources, "paused") or sources.problems(ProblemName.TRIGGER_PAUSED):
        title = f"{plural(len(paused), 'trigger is', 'triggers are')} paused"
        yield _concern("trigger", "problem", title, with_places(paused), command)


def _triggers(sources: Sources, state: str) -> list[View]:
    return [
        trigger
        for trigger in sources.items("triggers")
        if any(place["state"] == state for place in (trigger, *trigger.get("sites", ())))
    ]


def _parked(sources: Sources) -> Iterator[Concern]:
    counts = sources.views.get("cluster", {}).get("counts", {})
    for state, (description, advice) in PARKED.items():
        items = [item for item in sources.items("parked") if item["state"] == state]
        # The cluster's counts do not cover its sites.
        at_sites = sum("site" in item for item in items)
        if not (count := counts.get(state, len(items) - at_sites) + at_sites):
            continue
        bound = "At least " if at_sites and sources.views["parked"]["next"] else ""
        concern = _concern(
            "doubt" if state == "IN_DOUBT" else "parked",
            "problem" if state == "HELD" else "urgent",
            f"{bound}{plural(count, 'execution')} {description}",
            f"{advice}: {with_places(items)}" if items else advice,
            f"molecule execution list --state {state}",
        )
        yield concern | {"subject": {"state": state}}


def _failures(sources: Sources) -> Iterator[Concern]:
    if (failures := sources.views.get("failures")) and failures["failed"]:
        causes = plural(failures["causes"], "cause")
        yield _concern(
            "failure",
            "problem",
            f"{plural(failures['failed'], 'failed execution')} not yet repaired",
            f"Last 24 hours: {causes} in {with_places(failures['items'])}",
            "molecule repair --since 24h --plan",
        )
    if dead_letters := sources.items("dead_letters"):
        yield _concern(
            "dead_letter",
            "problem",
            f"{sources.count('dead_letters', 'dead letter')} to repair or discard",
            f"From {with_places(dead_letters)}",
            "molecule deadletter list",
        )


def _connections(sources: Sources) -> Iterator[Concern]:
    connections = sources.items("connections")
    open_ = [each for each in connections if each["breaker_state"].endswith("open")]
    paused = [x for x in connections if any(y["lever"] == "pause" for y in x.get("levers", ()))]
    for items, title in (
        (open_, f"{plural(len(open_), 'circuit breaker')} open"),
        (paused, f"{plural(len(paused), 'connection is', 'connections are')} paused"),
    ):
        if items:
            text = f"Requests wait for {with_places(items, 'connection')}"
            yield _concern("connection", "problem", title, text, "molecule connection list")


def _sync(sync: View) -> Concern | None:
    records = sync["records"]
    undecided = sum(each["counts"].get(state, 0) for each in records for state in NEEDS_PERSON)
    reasons = {
        "Its last run failed": any(each["error"] for each in records),
        "A mass change waits for approval": any(each["paused"] for each in records),
        f"{plural(undecided, 'record needs', 'records need')} a person": undecided > 0,
        "A record has waited for a long time": any(each.get("waits_long") for each in records),
        "The last comparison found differences": any(each["differences"] for each in records),
    }
    if not (text := ". ".join(reason for reason, applies in reasons.items() if applies)):
        return None
    command = f"molecule sync status {sync['process']} --environment {sync['environment']}"
    concern = _concern("sync", "problem", f"{with_places([sync])} is out of sync", text, command)
    concern["subject"] = {x: sync[x] for x in ("environment", "process", "site") if x in sync}
    return concern


def _decisions(sources: Sources) -> Iterator[Concern]:
    if approvals := sources.items("approvals"):
        title = f"{sources.count('approvals', 'approval')} waiting"
        text = f"For {with_places(approvals)}"
        yield _concern("approval", "decision", title, text, "molecule approval list")
    if pending := [each for each in sources.items("promotions") if each["status"] == "pending"]:
        title = f"{plural(len(pending), 'promotion request')} waiting"
        text = f"To {some(each['environment'] for each in pending)}"
        yield _concern("promotion", "decision", title, text, "molecule promotion list")
