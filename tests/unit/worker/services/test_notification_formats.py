"""The payloads that receivers get for a batch of notifications."""

from molecule.model.alerting.notifications import Notification, Severity, State
from molecule.worker.services import notification_formats


def a_notice(title: str, severity: Severity, state: State = "firing") -> Notification:
    return Notification(
        id=title,
        kind="alert",
        name=title,
        severity=severity,
        state=state,
        title=title,
        text="",
        labels={},
        environment="",
        runbook="",
        at_ms=1_700_000_000_000,
    )


def test_the_headline_is_about_the_most_urgent_of_them() -> None:
    """Who is woken reads the subject first, and it may be all that is shown."""
    notices = [
        a_notice("Backups are old", "ticket"),
        a_notice("No disk", "page", "resolved"),
        a_notice("No leader", "page"),
    ]
    assert notification_formats.headline(notices) == "[page] No leader (and 2 more)"
    event = notification_formats.pagerduty(notices, routing_key="k", part="p")
    assert (event["payload"]["class"], event["payload"]["severity"]) == ("No leader", "critical")
    text = notification_formats.plain_text(notices)
    assert text.index("No leader") < text.index("Backups are old") < text.index("No disk")


def test_an_incident_of_pagerduty_has_a_name_that_is_not_too_long() -> None:
    """What a step deep inside of a process says has a long name, and would be refused for ever."""
    over, firing = (a_notice("x", "page", state) for state in ("resolved", "firing"))
    names = {
        notification_formats.pagerduty([one], routing_key="k", part="p" * 300)["dedup_key"]
        for one in (over, firing)
    }
    (name,) = names
    assert len(name) <= 255
