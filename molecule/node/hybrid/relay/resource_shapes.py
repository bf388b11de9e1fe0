"""List the fields of processes, triggers, queues, alerts and the cluster that a hub may see."""

from collections.abc import Mapping
from typing import Any, Final

from molecule.model.alerting.alert_catalog import ALERTS, render_text
from molecule.node.hybrid.relay.field_rules import (
    ERROR,
    KEY,
    NAMES,
    NOTE,
    Disclosure,
    aliased_key,
    blank,
    content,
    list_of,
    map_of,
    name,
    number,
    page,
    queue_name,
    record,
)

DEPLOYMENT: Final = record(
    """environment process version actor source replaced listener failover overlap durability
    pause_mode paused_by log_level trigger_node trigger_state trigger_paused_by""",
    """activated_at_ms deleted_at_ms timeout_ms priority share sites_only paused paused_at_ms
    log_level_until_ms has_trigger trigger_on trigger_held trigger_token trigger_failures
    trigger_lag trigger_paused trigger_paused_at_ms trigger_last_success_at_ms
    trigger_last_error_at_ms trigger_last_warning_at_ms""",
    former=list_of(record("version actor", "activated_at_ms")),
    deadline_breaches=list_of(record("kind execution", "times last_at_ms")),
    pause_reason=NOTE,
    trigger_pause_reason=NOTE,
    trigger_last_error=ERROR,
    trigger_last_warning=ERROR,
)
PROCESS: Final = record(
    "process",
    deployments=list_of(DEPLOYMENT),
    versions=list_of(record("version actor", "put_at_ms")),
    held_keys=list_of(
        record(
            "environment process execution", "dead_letters held_at_ms waiting", concurrency_key=KEY
        )
    ),
)
TRIGGER: Final = record(
    "environment process version state node listener schedule paused_by",
    """on held token next_at_ms lag failures last_success_at_ms last_error_at_ms last_warning_at_ms
    paused paused_at_ms""",
    last_error=ERROR,
    last_warning=ERROR,
    pause_reason=NOTE,
)
QUEUE: Final = record(
    "environment paused_by",
    "items taken size_bytes oldest_at_ms until_ms paused paused_at_ms",
    queue=queue_name,
    collects=KEY,
    pause_reason=NOTE,
)
QUEUE_ITEMS: Final = page(
    record("execution", "item put_at_ms due_at_ms tries", value=content, key=KEY)
)
CONNECTION: Final = record(
    "environment connection breaker_state steered waiting_first",
    "waiting let_through waited_ms",
    levers=list_of(record("lever actor", "at_ms", reason=NOTE)),
    breaker=record(
        numbers="""failures within_ms open_ms failures_now opened_at_ms open_until_ms
        tried_with_success opened_times"""
    ),
    rate=record(numbers="limit per_ms burst permit_ms booked_ms"),
    at_once=record(numbers="limit under_way"),
    waiting_next=NAMES,
)
_USAGE: Final = record(numbers="running backlog rate storage_bytes")
ENVIRONMENT: Final = record(
    "environment applied_by",
    "processes applied_at_ms rate_per_ms",
    usage=_USAGE,
    quota=_USAGE,
    promotion_rule=NAMES,
)

_LABELS: Final = record("environment process node peer kind connection credential route by")
_ALERT: Final = record(
    "id name severity state runbook owner told",
    "began_at_ms resolved_at_ms silent_until_ms",
    labels=_LABELS,
    acknowledged=record("actor", "at_ms", reason=NOTE),
)


def alert(view: Mapping[str, Any], disclosure: Disclosure) -> dict[str, Any]:
    """Return an alert whose texts are rebuilt from the catalog and from its shared labels."""
    shared: dict[str, Any] = _ALERT(view, disclosure)
    definition = ALERTS.get(shared["name"])
    if definition is None:  # The text of a test alert is an operator's reason.
        return {**shared, "text": NOTE(view["text"], disclosure), "first": ""}
    return {
        **shared,
        "text": render_text(definition.summary, shared["labels"]),
        "first": render_text(definition.first_action, shared["labels"]),
    }


ALERT_PAGE: Final = page(
    alert, silences=list_of(record("id name actor", "at_ms until_ms", labels=_LABELS, reason=NOTE))
)
ACKNOWLEDGEMENT: Final = record("id", "acknowledged")
NODE: Final = record(
    "id drain_actor zone software lost_reason restart_because",
    """incarnation up draining drained drain_at_ms drain_until_ms leader voter witness signs slots
    held triggers registered_at_ms lost_at_ms duplicate_at_ms safe_to_restart""",
    labels=map_of(name),
    installed=NAMES,
    rpc_address=blank,
    http_address=blank,
    duplicate_location=blank,
    unhealthy=blank,
)
CLUSTER: Final = record(
    "cluster leader may_lose_because",
    "epoch index time_ms may_lose_voters accepted conservation_gap held_processes",
    voters=NAMES,
    learners=list_of(record("id waits_for", "log_index log_end missing_documents")),
    maintenance=record("mode actor", "until_ms since_ms", reason=NOTE),
    nodes=list_of(NODE),
    counts=map_of(number),
    totals=map_of(number),
    conservation=map_of(number),
    alerts=list_of(alert),
    groups=list_of(
        record(
            "environment process",
            "closed rejected accepted open completed failed cancelled dead_letters done",
            id=aliased_key,
            name=KEY,
            # This is a trigger's offset, which can be the value of a key column.
            through=lambda value, disclosure: (
                number(value, disclosure) if disclosure.allows("business_keys") else 0
            ),
        )
    ),
)
FAILOVER_REPORT: Final = record(
    "id node reason",
    """incarnation silent_for_ms index at_ms registered_at_ms epoch led without_leader_ms moved
    effects_in_doubt steps_repeated late_words_refused""",
    evidence=ERROR,
    executions=list_of(
        record("execution became environment process resumed_on", "token doubts resumed_at_ms")
    ),
)
