"""Word the notification of a failure or an approval for one route.

Invariant: a route gets what the API shows to a caller without `payload.read`, unless it sets
`error_messages`. A route that a hub has deployed gets an error message, or the contents of an
approval, only if the site shares that kind of data.
"""

from dataclasses import dataclass, replace
from typing import Final, TypedDict
from urllib.parse import quote, urlencode

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.alerting.alert_catalog import ALERTS, render_text
from molecule.model.alerting.notification_routes import Route
from molecule.model.alerting.notifications import Notification
from molecule.model.hybrid.current_policy import CurrentPolicy
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.responses.sensitivity import ErrorCode, ErrorColumn, ErrorText, Metadata
from molecule.model.settings.hybrid_settings import Shared
from molecule.node.access.payloads.redaction import REDACTED, Redaction
from molecule.node.access.records import site_attachment_records
from molecule.node.access.records.site_attachment_records import HUB_URL, MANAGED, is_managed
from molecule.node.notifications import approval_messages
from molecule.node.notifications.approval_messages import ApprovalStatus

_OUTCOMES: Final = {
    "FAILED": "failed",
    "COMPLETED": "left dead letters",
    "IN_DOUBT": "needs an operator to confirm a request",
    "QUARANTINED": "was quarantined",
    "COMPENSATION_FAILED": "could not undo its work",
}


class _Facts(TypedDict, total=False):
    """The labels and the error of a failure or a refusal. The redaction drops any other label."""

    process: Metadata[str]
    execution: Metadata[str]
    state: Metadata[str]
    step: Metadata[str]
    dead_letters: Metadata[str]
    kept: Metadata[str]
    times: Metadata[str]
    error_code: ErrorCode[str]
    error: ErrorText[str]
    new_name: ErrorColumn[str]
    """The likely new name of a source's field. It is a value if a file has lost its header."""


_REDACTION: Final = Redaction(may_read=lambda _resource: False)


@dataclass(frozen=True, slots=True)
class FailureMessages:
    """The node settings that a failure's message depends on."""

    public_url: str
    residency: CurrentPolicy

    def word(self, state: ClusterState, route: Route, notice: Notification) -> Notification:
        """Return a failure with its title, cause and link, or an alert as the route may see it."""
        base_url = self._base_url(state, route, notice)
        if notice.runbook.startswith(f"{self.public_url}/"):
            notice = replace(
                notice, runbook=base_url + notice.runbook.removeprefix(self.public_url)
            )
        if notice.kind == "alert" and "new_name" in notice.labels:
            if self._facts(state, route, notice)["new_name"] != REDACTED:
                return notice
            shared = {**notice.labels, "new_name": "withheld"}
            summary = render_text(ALERTS[notice.name].summary, shared)
            return replace(notice, title=summary, labels=shared)
        if notice.kind == "alert" and notice.name == "BreakerOpen" and "error" in notice.labels:
            # Receivers identify an alert by its labels, so the error goes only into the text.
            own = dict(notice.labels)
            cause = self._cause(state, route, replace(notice, text=own.pop("error")))
            del own["error_code"]
            return replace(notice, text=f"Last error: {cause}\n{notice.text}", labels=own)
        if notice.kind not in ("failure", "refusal"):
            return notice
        text, labels = self._cause(state, route, notice), self._facts(state, route, notice)
        del labels["error"]
        if notice.kind == "refusal":
            title, page = _describe_refusal(notice)
            return replace(notice, title=title, text=text, labels=labels, runbook=base_url + page)
        title = f"{labels['process']} {_OUTCOMES[labels['state']]}"
        if "step" in labels:
            title += f" at step {labels['step']}"
        if labels["times"] != "1":
            title += f" (the latest of {labels['times']} executions)"
        link = f"{base_url}/executions/{quote(labels['execution'], safe='')}"
        if labels["state"] == "COMPLETED":
            text = f"Dead letters: {labels['dead_letters']}" + (
                f"\nThe first: {text}" if text else ""
            )
        return replace(notice, title=title, text=text, labels=labels, runbook=link)

    def word_approval(
        self, state: ClusterState, route: Route, notice: Notification, status: ApprovalStatus | None
    ) -> Notification:
        """Return an approval's notification with its link, and with what the route may see."""
        link = f"{self._base_url(state, route, notice)}/approvals/{quote(notice.id, safe='')}"
        word = approval_messages.with_labels if route.by == "webhook" else approval_messages.word
        is_withheld = self._is_withheld(state, route, "payloads")
        return word(replace(notice, runbook=link), status, is_withheld=is_withheld)

    def _base_url(self, state: ClusterState, route: Route, notice: Notification) -> str:
        """Return the hub's address for its routes, whose readers may be unable to reach a site."""
        record = state.access.get(HUB_URL.name, HUB)
        environments = (route.environment, notice.environment or route.environment)
        if record is None or not all(is_managed(state, name) for name in environments):
            return self.public_url
        return HUB_URL.decode(record) or self.public_url

    def _is_withheld(
        self, state: ClusterState, route: Route, kind: Shared = "error_messages"
    ) -> bool:
        # The hub's routes remain after the site has disconnected from it.
        is_from_hub = state.access.get(MANAGED.name, route.environment) is not None
        if self.residency.includes(route.environment):
            return is_from_hub and not self.residency.shares(kind, route.environment)
        # Hiding an environment ends its management, which must not release its messages.
        hidden = state.environments.get(route.environment)
        return is_from_hub or bool(hidden and site_attachment_records.is_from_hub(hidden.actor))

    def _facts(self, state: ClusterState, route: Route, notice: Notification) -> dict[str, str]:
        """Return the labels, and the text as `error`, in the form that the route may see."""
        facts = {**notice.labels, "error": notice.text}
        if route.error_messages and not self._is_withheld(state, route):
            return facts
        return _REDACTION.record(_Facts, facts)

    def _cause(self, state: ClusterState, route: Route, notice: Notification) -> str:
        facts = self._facts(state, route, notice)
        code = facts.get("error_code", "")
        if facts["error"] != REDACTED:
            return facts["error"] or code
        if route.error_messages:
            return f"{code} (the site's setting `site.share` withholds error messages)".strip()
        return code


def _describe_refusal(notice: Notification) -> tuple[str, str]:
    """Return the title of a refusal, and the console page that shows it."""
    process, times = notice.labels["process"], notice.labels["times"]
    if "kept" in notice.labels:
        count = "a dead letter" if times == "1" else f"{times} dead letters"
        query = urlencode({"environment": notice.environment, "process": process})
        return f"{process} set input aside as {count}", f"/failures?tab=dead-letters&{query}"
    query = urlencode({"environment": notice.environment, "q": process})
    count = "" if times == "1" else f" {times} times"
    return f"{process} did not accept its input{count}", f"/triggers?{query}"
