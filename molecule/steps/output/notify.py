"""The `notify` step: send a notification through a route of the environment."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.clients.notification_client import NotificationClient
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.purposes import Purpose
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.expression.places import PLAIN, within
from molecule.model.document import Document
from molecule.model.effect import Effect

_TITLE_MAX = 200


@operation(
    "notify",
    Spec(
        title="Notify",
        icon="bell",
        search_terms=("alert", "slack", "pagerduty", "email"),
        summary="Send a notification by mail, Slack, PagerDuty or webhook.",
        fields={
            "route": Field.text("Notification route defined in the environment file."),
            "title": Field.template("One-line title of the notification."),
            "text": Field.template(
                "Body of the notification, with details and what to do.", required=False
            ),
            "severity": Field.choice(
                "Urgency of the notification. `page` is sent at once; `ticket` and "
                "`info` wait until the route's quiet hours end, if it has any.",
                ("page", "ticket", "info"),
                default="info",
            ),
            "labels": Field.mapping(
                "Labels for classifying the notification, as names mapped to expressions.",
                required=False,
            ),
        },
        effect=None,
        inside="cluster",
        errors=(
            "`data`: the title is empty. `transient.definite`: never. `permanent`: the "
            "cluster rejected the notification."
        ),
        across_failover=(
            "The notification is stored once, even if the step is retried, and delivered "
            "at least once with a key that lets receivers detect duplicates."
        ),
        example=Example(
            config='{type: notify, route: desk, title: "Order ${id} waits", severity: ticket}',
            given=({"id": 7},),
            gives=(
                (
                    "notify desk: Order 7 waits",
                    {
                        "route": "desk",
                        "severity": "ticket",
                        "title": "Order 7 waits",
                        "text": "",
                        "labels": {},
                    },
                ),
            ),
        ),
    ),
)
class Notify(CoreCapabilities, standard=True):
    """Sends a notification and leaves the document unchanged.

    The step completes when a majority of voters has stored the notification.
    """

    purpose = Purpose.REPORT
    path_settings = ()
    route_setting = "route"
    effect = Effect.IDEMPOTENT
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._route = config.text("route")
        self._severity = config.text("severity")
        self._title = within(config.template("title"), PLAIN)
        text = config.optional_template("text")
        self._text = text and within(text, PLAIN)
        self._labels = config.expressions("labels")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the rendered notification."""
        names = context.names
        title = " ".join(self._title.text(document, names).split())[:_TITLE_MAX]
        if not title:
            raise data_error("title: the template produced an empty title", field="title")
        labels = {name: item.text(document, names) for name, item in self._labels.items.items()}
        body = {
            "route": self._route,
            "severity": self._severity,
            "title": title,
            "text": self._text.text(document, names) if self._text else "",
            "labels": labels,
        }
        return Request(f"notify {self._route}: {title}", body)

    async def perform(
        self, client: NotificationClient, request: Request, call: CallContext
    ) -> Reply:
        """Store the notification, unless a previous owner already did."""
        call.before_send()
        await client.notify(**request.body, effect_key=call.effect_key)
        return Reply((), request.target)
