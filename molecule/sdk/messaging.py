"""Further building blocks for message broker connectors and their triggers."""

from molecule.component.batches.binary_fields import with_bytes
from molecule.connector_base.support.broker_failover import FAILOVER_SERVERS, BrokerAddresses
from molecule.connector_base.support.forwarded_values import ForwardedValues, header_pairs
from molecule.expression.places import ADDRESSES, HTML_BODY, PLAIN, as_content, within
from molecule.triggers.messages import binary_facts, header_facts
from molecule.triggers.shutdown import finish_on_shutdown

__all__ = [
    "ADDRESSES",
    "FAILOVER_SERVERS",
    "HTML_BODY",
    "PLAIN",
    "BrokerAddresses",
    "ForwardedValues",
    "as_content",
    "binary_facts",
    "finish_on_shutdown",
    "header_facts",
    "header_pairs",
    "with_bytes",
    "within",
]
EXPERIMENTAL = (
    "ADDRESSES",
    "HTML_BODY",
    "PLAIN",
    "as_content",
    "header_pairs",
    "with_bytes",
    "within",
)
