"""X12 and EDIFACT envelopes and schemas, and the records of exchanges with trading partners."""

from molecule.component.batches.binary_fields import content_of
from molecule.component.clients.connection_choice import (
    MORE_CONNECTIONS,
    ConnectionChoice,
    chosen_client,
)
from molecule.component.contract import ClusterClient, FailedRecord, TableChange
from molecule.formats.edi.envelopes import Defect, Envelope, read_envelopes
from molecule.formats.edi.layout import parse_edi_layout
from molecule.formats.edi.messages.model import Problem, Violation, describe_violations
from molecule.formats.edi.messages.named import is_loaded, message_schema, overridden
from molecule.formats.edi.messages.reader import read_message
from molecule.formats.edi.messages.writer import write_messages
from molecule.formats.edi.segments import element_value, flatten
from molecule.formats.edi.writing import format_edi, format_ta1
from molecule.formats.schemas.json_schema import Schema
from molecule.model.runtime.edi_exchanges import EXCHANGES_TABLE, Exchange, ExchangeState
from molecule.model.types.field_types import shared_fields

__all__ = [
    "EXCHANGES_TABLE",
    "MORE_CONNECTIONS",
    "ClusterClient",
    "ConnectionChoice",
    "Defect",
    "Envelope",
    "Exchange",
    "ExchangeState",
    "FailedRecord",
    "Problem",
    "Schema",
    "TableChange",
    "Violation",
    "chosen_client",
    "content_of",
    "describe_violations",
    "element_value",
    "flatten",
    "format_edi",
    "format_ta1",
    "is_loaded",
    "message_schema",
    "overridden",
    "parse_edi_layout",
    "read_envelopes",
    "read_message",
    "shared_fields",
    "write_messages",
]
