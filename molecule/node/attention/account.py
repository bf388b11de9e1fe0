"""Decide what needs a person, in which order, and whether all is well. The module is pure."""

from collections.abc import Iterator
from typing import Final

from molecule.model.alerting.problems import ProblemName
from molecule.model.responses.attention import AttentionShape, Concern
from molecule.node.attention import platform_concerns, work_concerns
from molecule.node.attention.sources import Sources, plural, some

_ORDER: Final = ("urgent", "problem", "decision")


def judge(sources: Sources) -> AttentionShape:
    """Return the account of these sources."""
    items = [
        *platform_concerns.find(sources),
        *work_concerns.find(sources),
        *_alerts(sources),
        *_gaps(sources),
    ]
    items.sort(key=lambda item: _ORDER.index(item["urgency"]))
    urgent = sum(item["urgency"] == "urgent" for item in items)
    summary = plural(len(items), "thing needs", "things need") + " attention"
    view: AttentionShape = {
        "verdict": "urgent" if urgent else "problem",
        "summary": summary,
        "is_limited": sources.is_limited,
        "items": items,
    }
    if urgent:
        which = "" if urgent == len(items) else f"{urgent} of them "
        view["summary"] += " now" if len(items) == 1 else f", {which}urgently"
    elif all(item["urgency"] == "decision" for item in items):
        well = "All that you may see is well" if sources.is_limited else "All is well"
        view["verdict"] = "well"
        view["summary"] = f"{well}, and decisions are waiting" if items else well
    return view


def _alerts(sources: Sources) -> Iterator[Concern]:
    # The alert of a problem starts later and ends later than the problem, which has its own item.
    has_problems = "problems" in sources.views.get("cluster", ())
    listed = {*ProblemName} if has_problems else set[str]()
    if sources.problems(ProblemName.NO_BACKUP):
        listed.add("BackupTooOld")
    if "failures" in sources.views:
        listed.add("ExecutionFailed")
    firing = [
        alert
        for alert in sources.items("alerts")
        if alert["state"] == "firing"
        and not alert["silent_until_ms"]
        and alert["name"] not in {*listed, "Watchdog"}
    ]
    if not firing:
        return
    urgent = [one for one in firing if one["severity"] == "page" and not one["acknowledged"]]
    text = (urgent or firing)[0]["text"].removesuffix(".")
    yield {
        "kind": "alert",
        "urgency": "urgent" if urgent else "problem",
        "title": f"{plural(len(firing), 'alert')} firing",
        "text": f"{text}, and {len(firing) - 1} more" if firing[1:] else text,
        "command": "molecule alert list",
    }


def _gaps(sources: Sources) -> Iterator[Concern]:
    """Yield the reasons why the absence of other concerns proves nothing."""
    if sources.errors:
        names = some(name.replace("_", " ") for name in sources.errors)
        yield {
            "kind": "unchecked",
            "urgency": "problem",
            "title": "Some checks could not be made",
            "text": f"Could not read {names}: {next(iter(sources.errors.values()))}",
            "command": "molecule doctor",
        }
    elif not sources.views:
        yield {
            "kind": "access",
            "urgency": "problem",
            "title": "Your roles show nothing here" if sources.has_role else "You have no role",
            "text": "Ask an administrator for a role such as viewer",
            "command": "molecule whoami",
        }
