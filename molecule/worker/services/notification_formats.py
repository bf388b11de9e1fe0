"""Format notifications for mail, Slack, PagerDuty and webhooks.

The functions are pure.

Invariant: a message contains everything that an operator needs to act, and at least the count if
there are many notifications. No notification content can become markup or a header.
"""

import hashlib
from collections.abc import Mapping, Sequence
from typing import Any, Final

from molecule.model import instants
from molecule.model.alerting.notification_routes import SEVERITIES
from molecule.model.alerting.notifications import Notification

_SHOWN_MAX: Final = 20
_LINE_MAX: Final = 180
_SLACK_MAX: Final = 3_500
"""Slack truncates longer text at an arbitrary point."""
_SUMMARY_MAX: Final = 1_024
"""PagerDuty rejects longer summaries."""
_INCIDENT_MAX: Final = 255
"""PagerDuty rejects longer incident keys."""
_SOURCE: Final = "molecule"
_CONSOLE_LINKS: Final = {"failure": "Execution", "refusal": "Details", "approval": "Request"}
_URGENCY: Final = {"page": "critical", "ticket": "warning", "info": "info"}


def headline(notices: Sequence[Notification]) -> str:
    """Return a one-line summary of the notifications."""
    first = _by_urgency(notices)[0]
    mark = "over" if first.state == "resolved" else first.severity
    more = f" (and {len(notices) - 1} more)" if len(notices) > 1 else ""
    place = f" [{first.environment}]" if first.environment else ""
    return f"[{mark}]{place} {' '.join(first.title.split())[:_LINE_MAX]}{more}"


def subject(notices: Sequence[Notification]) -> str:
    """Return the subject of a mail. Approvals have no severity, because no operator reads them."""
    if not _are_approvals(notices):
        return headline(notices)
    first = _by_urgency(notices)[0]
    if len(notices) > 1 and first.state != "firing":  # Their outcomes can differ.
        return f"{len(notices)} requests are no longer open"
    more = f" (and {len(notices) - 1} more)" if len(notices) > 1 else ""
    # A mail program would decode "=?...?=" in a value as an encoded word.
    title = first.title.replace("=?", "= ?")
    return (title if len(title) <= _LINE_MAX else f"{title[:_LINE_MAX]}...") + more


def _are_approvals(notices: Sequence[Notification]) -> bool:
    return all(notice.kind == "approval" for notice in notices)


def _approval_block(notice: Notification) -> str:
    label = "Review and decide" if notice.state == "firing" else "Details"
    return f"{notice.text}\n{label}: {notice.runbook}"


def plain_text(notices: Sequence[Notification]) -> str:
    """Return the plain text body, with the most urgent notification first."""
    if _are_approvals(notices):  # None is left out, because each has its own link.
        return "\n\n----------\n\n".join(map(_approval_block, notices)) + "\n"
    order = _by_urgency(notices)
    blocks = [_block(notice) for notice in order[:_SHOWN_MAX]]
    if len(order) > _SHOWN_MAX:
        blocks.append(f"... and {len(order) - _SHOWN_MAX} more: see `molecule alert list`")
    return "\n\n".join(blocks) + "\n"


def _by_urgency(notices: Sequence[Notification]) -> list[Notification]:
    return sorted(
        notices, key=lambda notice: (notice.state != "firing", SEVERITIES.index(notice.severity))
    )


def _block(notice: Notification) -> str:
    label = "over" if notice.state == "resolved" else notice.severity
    labels = ", ".join(f"{name}={value}" for name, value in notice.labels.items())
    link_label = _CONSOLE_LINKS.get(notice.kind, "What to do")
    if notice.kind in _CONSOLE_LINKS:  # Its title and link already contain the labels.
        labels = f"environment={notice.environment}"
    lines = [
        f"[{label}] {notice.title}",
        f"{notice.name}, {instants.format_utc(notice.at_ms)}" + (f", {labels}" if labels else ""),
        notice.text,
        f"{link_label}: {notice.runbook}" if notice.runbook else "",
    ]
    return "\n".join(line for line in lines if line)


def slack(notices: Sequence[Notification]) -> dict[str, Any]:
    """Return the payload for a Slack incoming webhook."""
    text = f"{subject(notices)}\n{plain_text(notices)}" if len(notices) > 1 else plain_text(notices)
    for character, escaped in (("&", "&amp;"), ("<", "&lt;"), (">", "&gt;")):
        text = text.replace(character, escaped)
    if len(text) <= _SLACK_MAX:
        return {"text": text}
    rest = ""
    if _are_approvals(notices):  # The cut removes links, so lead to the list of all requests.
        rest = f"\nAll requests: {notices[0].runbook.rpartition('/')[0]}"
    return {"text": f"{text[:_SLACK_MAX]}...{rest}"}


def pagerduty(notices: Sequence[Notification], *, routing_key: str, part: str) -> dict[str, Any]:
    """Return an Events API v2 event; `part` identifies the incident, also when it is resolved."""
    if len(part) > _INCIDENT_MAX:
        part = hashlib.sha256(part.encode()).hexdigest()
    event: dict[str, Any] = {"routing_key": routing_key, "dedup_key": part}
    if all(notice.state == "resolved" for notice in notices):
        return {**event, "event_action": "resolve"}
    first = _by_urgency(notices)[0]
    urgent = any(notice.severity == "page" for notice in notices)
    event |= {
        "event_action": "trigger",
        "client": "Molecule",
        "payload": {
            "summary": headline(notices)[:_SUMMARY_MAX],
            "source": first.environment or _SOURCE,
            "severity": _URGENCY["page" if urgent else first.severity],
            "timestamp": instants.format_utc(first.at_ms),
            "component": first.labels.get("process", _SOURCE),
            "class": first.name,
            "custom_details": {"text": plain_text(notices)},
        },
    }
    if first.runbook.startswith("https://"):
        label = _CONSOLE_LINKS.get(first.kind, "Runbook")
        event["links"] = [{"href": first.runbook, "text": label}]
    return event


def webhook(notices: Sequence[Notification], *, key: str, route: str) -> dict[str, Any]:
    """Return the generic webhook payload, with every field of every notification."""
    return {
        "version": 1,
        "key": key,
        "route": route,
        "title": headline(notices),
        "notices": [_fields(notice) for notice in notices],
    }


def _fields(notice: Notification) -> Mapping[str, Any]:
    return {
        "id": notice.id,
        "kind": notice.kind,
        "name": notice.name,
        "severity": notice.severity,
        "state": notice.state,
        "title": notice.title,
        "text": notice.text,
        "labels": dict(notice.labels),
        "environment": notice.environment,
        "runbook": notice.runbook,
        "at": instants.format_utc(notice.at_ms),
    }
