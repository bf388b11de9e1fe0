"""The `site` trigger: start an execution for each document that a `site.send` step sends."""

import re
from collections.abc import Mapping
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.clients.queue_clients import QueuedItem
from molecule.component.config import Config
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import TriggerContext
from molecule.model import instants
from molecule.model.errors import InvalidConfig
from molecule.model.naming import site_addresses
from molecule.model.types.field_types import FieldTypes, document_types
from molecule.triggers.internal.queue_consumer import ItemTrigger

_SENDER: Final = re.compile(r"[a-z0-9*?_-]+(/[A-Za-z0-9*?_.-]+)?")


@trigger(
    "site",
    Spec(
        title="Event from a site",
        icon="radio",
        search_terms=("hub",),
        summary="Start an execution for each document that another site or the hub sends.",
        fields={
            "from": Field.texts(
                "Senders to accept: site names, patterns such as `plant-*`, or `hub`. "
                "`SITE/ENVIRONMENT` accepts only that environment of the sender."
            ),
            "every": Field.duration("Polling interval while the inbox is empty.", default="250ms"),
        },
        runs_always=True,
        errors=(
            "A document that the process cannot accept, such as one without a value for "
            "`concurrency.by` or `track`, moves to the queue `inbox/PROCESS.failed`."
        ),
        across_failover=(
            "The next node continues with the inbox; no document starts two executions."
        ),
        example=Example(config="type: site\nfrom: [plant-*]"),
    ),
)
class Site(ItemTrigger, CoreCapabilities, standard=True):
    """Consumes the process's inbox. The leader checks `from` before an event enters the inbox."""

    consumes_input = True
    data_flow = DataFlow(Extent.WHOLE)
    receives_from_sites = True
    polls_cluster_queue = True
    overlap_hazard = "runs events with the same key in order"

    def __init__(self, config: Config) -> None:
        super().__init__(config.duration_ms("every"))
        senders = config.texts("from")
        if not senders:
            raise InvalidConfig("from: name at least one sender, such as `hub` or `plant-*`")
        for sender in senders:
            if not _SENDER.fullmatch(sender):
                raise InvalidConfig(
                    f"from: {sender!r} must be SITE or SITE/ENVIRONMENT, with SITE in lower case; "
                    "`*` and `?` are wildcards"
                )

    def queue(self, context: TriggerContext) -> str:
        """Return the name of this process's inbox."""
        return site_addresses.inbox(context.process)

    def value(self, item: QueuedItem) -> Any:
        """Return the document that was sent."""
        return item.value["value"]

    def types(self, item: QueuedItem) -> FieldTypes:
        """Return the field types that the document had at its sender."""
        return document_types(item.types.get("value", ""))

    def facts(self, item: QueuedItem) -> Mapping[str, Any]:
        """Return the sending site and environment, the ordering key and the time of arrival."""
        return {
            "name": "site",
            "site": item.value["site"],
            "environment": item.value["environment"],
            "key": item.key,
            "received": instants.format_utc(item.put_at_ms),
        }
