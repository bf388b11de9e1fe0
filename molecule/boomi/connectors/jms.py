"""Translate the JMS V2 connector into AMQP 1.0."""

import re
import urllib.parse
from typing import Final

from molecule.boomi.connectors.binary_content import wants_bytes
from molecule.boomi.connectors.call import EMPTY, STEP_HINT, Call, Result, constant, set_step, text
from molecule.boomi.connectors.connection_model import (
    CONNECTION_HINT,
    UNKNOWN_HOST,
    Connection,
    number_or,
    password_name,
)
from molecule.boomi.export_reader import Component
from molecule.boomi.jsonata_text import field_name, literal
from molecule.boomi.properties import is_secret
from molecule.boomi.translation import (
    CREDENTIAL_HINT,
    Step,
    UntranslatableError,
    generic_fields,
    is_set,
    refuse_other_options,
)

_DESTINATION: Final = re.compile(
    r"(?:(topic:/*|dynamicTopics/)|queue:/*|dynamicQueues/)*(.+)", re.IGNORECASE
)
_MESSAGE_TYPES: Final = {
    "text_message": "text",
    "text_message_xml": "text",
    "byte_message": "bytes",
}


def connection(component: Component, name: str) -> Connection:
    fields = generic_fields(component.body)
    server = fields.get("server_type", "")
    if re.search("ORACLE|SONIC", server):
        raise UntranslatableError(f"the server {server} does not speak AMQP 1.0", CONNECTION_HINT)
    for id_ in ("version", "jndi_lookup_factory", "initial_context_factory", "password"):
        fields.get(id_)
    user = fields.get("username", "") if is_set(fields.get("authentication")) else ""
    login = f"{urllib.parse.quote(user, safe='')}@" if user else ""
    settings = {"url": f"amqps://{login}{UNKNOWN_HOST}"} | (
        {"password": password_name(name)} if user else {}
    )
    options = {"broker": "activemq"} if server == "ACTIVEMQ_CLASSIC" else {}
    return Connection("amqp1", settings, options, ["`url` is the broker's AMQP 1.0 listener"])


def operation(call: Call) -> Result:
    if call.verb not in {"SEND", "LISTEN"}:
        raise UntranslatableError("messages are fetched on demand", "use the `amqp1` trigger")
    destination = _DESTINATION.fullmatch(constant(call.field("destination")) or "")
    send_as = _MESSAGE_TYPES.get(call.fields.get("destination_type", "text_message").lower())
    if destination is None or send_as is None:
        reason = "the destination is not constant, or takes map or object messages"
        raise UntranslatableError(reason, STEP_HINT)
    kind, address = "topic" if destination[1] else "queue", destination[2]
    name = call.connect(connection(call.component, call.name))
    if call.verb == "LISTEN":
        format_ = (
            "bytes" if call.is_output_used and wants_bytes(call.values, call.action) else "text"
        )
        return _listen(
            call, {"type": "amqp1", "connection": name, kind: address, "format": format_}
        )
    step: Step = {"type": "amqp1.publish", "connection": name, kind: literal(address)}
    step |= {"content": "${$as_text($)}"} if call.values.state.parsed else {}
    return _send(call, step | {"format": "text", "send_as": send_as})


def _send(call: Call, step: Step) -> Result:
    fields = call.fields
    names = {"correlation_id": "correlation_id", "message_type": "subject", "reply_to": "reply_to"}
    refuse_other_options(
        fields,
        f"{' '.join(names)} destination destination_type priority time_to_live use_transaction "
        "transaction_batch_size",
    )
    for id_, field in names.items():
        if (expression := call.field(id_)) != EMPTY:
            step[field] = text(expression)
    if re.fullmatch("[0-9]", fields.get("priority", "")):
        step["priority"] = int(fields["priority"])
    if time_to_live := number_or(fields.get("time_to_live"), 0):
        step["expires"] = f"{time_to_live}ms"
    for name, value in call.field_map("jms_operation_properties").items():
        if value is None or is_secret(name, constant(value) or ""):
            raise UntranslatableError(f"the property {name} may be a secret", CREDENTIAL_HINT)
        step.setdefault("headers", {})[name] = text(value)
    return Result([step, *call.no_response()], keeps_count=True)


def _listen(call: Call, trigger: Step) -> Result:
    fields = call.fields
    fields.get("singleton_listener")
    if selector := fields.get("message_selector"):
        trigger["selector"] = selector
    subscription = is_set(fields.get("use_durable_subscription")) and fields.get(
        "subscription_name"
    )
    if subscription and "topic" in trigger:
        trigger["subscription"] = subscription
    if fields.get("delivery_policy") != "AT_MOST_ONCE":
        call.values.review("a failed execution does not return its message", "retry the execution")
    tracked = {"message_id": "id", "correlation_id": "correlation_id", "message_type": "subject"}
    tracked["custom_properties.JMSXDeliveryCount"] = "delivery_count + 1"
    for id_ in sorted(call.read_names):
        if (name := id_.partition(".custom_properties.")[2]) and not name.startswith("JMS"):
            tracked[f"custom_properties.{name}"] = f"headers.{field_name(name)}"
    assignments = call.track({id_: f"$trigger.message.{path}" for id_, path in tracked.items()})
    return Result(set_step(assignments), keeps_count=True, trigger=trigger)
