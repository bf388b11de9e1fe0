"""The `site.send` step: send a document to a process at another site or at the hub."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.clients.queue_clients import SiteOutbox
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import sends_in_order
from molecule.expression.expression import data_error
from molecule.expression.template import typed_content
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig
from molecule.model.naming import site_addresses
from molecule.model.naming.site_addresses import Target
from molecule.steps.state.table_put import stored_json


@operation(
    "site.send",
    Spec(
        title="Send to a site",
        icon="radio",
        search_terms=("hub", "event"),
        summary="Send each document to a process at another site or at the hub, exactly once.",
        fields={
            "site": Field.template("Name of the receiving site, or `hub`."),
            "process": Field.template("Receiving process, which must have a `site` trigger."),
            "environment": Field.template(
                "Environment of the receiving process. Default: the name of this environment.",
                required=False,
            ),
            "value": Field.template("Value to send. Default: the document.", required=False),
            "key": Field.expression(
                "Expression for an ordering key. The receiver runs the documents with the same "
                "key one at a time, in the order in which they were sent.",
                required=False,
            ),
        },
        effect=None,
        inside="cluster",
        errors=(
            "`transient.definite` (`outbox_full`): without `retry`, the step waits for room for "
            "about a week. `permanent` (`site_policy`, `outbound_refused`): the site's settings "
            "or the outbound allow list forbid the destination. `limit` (`event_too_large`): "
            "value and key exceed `queue_item_bytes_max`. `data`: the value is not valid JSON."
        ),
        across_failover="Each document is delivered once, however often the step is retried.",
        example=Example(
            config="{type: site.send, site: hub, process: count-parcels, key: customer}",
            given=({"id": 7, "customer": "Ada"},),
            gives=(
                (
                    "send to count-parcels at hub",
                    {
                        "site": "hub",
                        "environment": "",
                        "process": "count-parcels",
                        "value": '{"id":7,"customer":"Ada"}',
                        "key": "Ada",
                    },
                ),
            ),
        ),
    ),
)
class SiteSend(CoreCapabilities, standard=True):
    """Commits an event to this cluster's outbox, and leaves the document unchanged."""

    hands_over = True
    uses_site_outbox = True
    effect = Effect.IDEMPOTENT
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._names = {
            field: template
            for field in Target._fields
            if (template := config.optional_template(field)) is not None
        }
        for field, template in self._names.items():
            if template.fixed and not site_addresses.NAME.fullmatch(str(template.shape)):
                raise InvalidConfig(_invalid_name(field, template.shape))
        self._value = config.optional_template("value")
        self._key = config.optional_expression("key")
        self.writes = sends_in_order(self._key, *map(self._names.get, Target._fields))

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request that holds the complete event."""
        names = context.names
        body = {"environment": ""}
        for field, template in self._names.items():
            body[field] = template.text(document, names)
            if not site_addresses.NAME.fullmatch(body[field]):
                raise data_error(_invalid_name(field, body[field]), field=field)
        value, declared = typed_content(self._value, document, names)
        body["value"] = stored_json(value, "value", declared)
        body["key"] = self._key.text(document, names) if self._key else ""
        process = "/".join(filter(None, (body["environment"], body["process"])))
        return Request(f"send to {process} at {body['site']}", body)

    async def perform(self, client: SiteOutbox, request: Request, call: CallContext) -> Reply:
        """Commit the event, unless a previous owner already did."""
        body = request.body
        target = Target(body["site"], body["environment"], body["process"])
        call.before_send()
        await client.send_event(target, body["value"], key=body["key"], effect_key=call.effect_key)
        call.report_sent(f"site:{target.site}", size_bytes=len(body["value"].encode()))
        return Reply((), request.target)


def _invalid_name(field: str, name: object) -> str:
    return f"{field}: {name!r} is not a valid name; use at most 63 letters, digits and . _ -"
