"""The `edi.send` step: envelope messages and pass the interchange to the partner's transport."""

import asyncio
import re
from collections.abc import Mapping
from typing import Any, Final

from molecule import sdk
from molecule.connectors.edi.characters import check_characters
from molecule.connectors.edi.ledger import Ledger, fingerprint
from molecule.connectors.edi.outgoing import Outgoing
from molecule.connectors.edi.partner import X12_VERSION, Partner
from molecule.connectors.edi.schemas import MessageSchemas
from molecule.sdk import Config, Example, Field
from molecule.sdk.edi import MORE_CONNECTIONS, ConnectionChoice, chosen_client, write_messages

_FUNCTIONAL_IDS: Final = {
    "204": "SM", "210": "IM", "214": "QM", "270": "HS", "271": "HB", "276": "HR", "277": "HN",
    "810": "IN", "820": "RA", "824": "AG", "830": "PS", "832": "SC", "834": "BE", "835": "HP",
    "837": "HC", "846": "IB", "850": "PO", "855": "PR", "856": "SH", "860": "PC", "940": "OW",
    "945": "SW", "990": "GF", "997": "FA", "999": "FA",
}  # fmt: skip
_GUIDE: Final = re.compile("[0-9]{6}X[0-9]{3}([AE][0-9])?")
"""An X12 implementation guide, such as HIPAA's, whose ID must be in both ST03 and GS08."""
_EXAMPLE: Final = {"message": {"e1": "810"}, "segments": [{"tag": "BIG", "e2": "INV-1"}]}


@sdk.operation(
    "edi.send",
    sdk.Spec(
        title="Send an interchange",
        summary="Send messages to a trading partner under a new control number.",
        fields={
            "content": Field.template(
                "A message, as the fields of `schema` or else as `{message, segments}`, or a list "
                "of messages of one type. Default: the document.",
                required=False,
            ),
            "schema": Field.schema("[Message schema](edi-schemas.md), such as `x12-810`."),
            "functional_id": Field.text(
                "X12's `GS01`, which common transaction sets do not need, or EDIFACT's application "
                "reference.",
                required=False,
            ),
            "version": Field.text(
                "X12's `GS08`. Default: the implementation guide in the messages' `ST03`, or else "
                "the partner's `version`.",
                required=False,
            ),
            "more_connections": MORE_CONNECTIONS,
            "use_connection": Field.template(
                "With `more_connections`, the partner's connection. Default: `${edi.connection}`.",
                required=False,
            ),
        },
        effect=None,
        connection=True,
        errors=(
            "`data`: a message cannot be written, or the transport is not deployed. `limit`: the "
            "key tables are full. `transient.definite`: the cluster is not accepting new work."
        ),
        across_failover="The interchange keeps its control number, and its transport starts once.",
        example=Example(
            config="{type: edi.send, connection: acme}",
            given=(_EXAMPLE,),
            gives=(("send an interchange", {"content": [_EXAMPLE]}),),
        ),
    ),
)
class EdiSend(sdk.Capabilities, standard=True):
    """Records an interchange, and starts its transport once the bytes are checkpointed."""

    writes = sdk.Writes(sdk.WriteKind.SEND)
    effect = sdk.Effect.IDEMPOTENT
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._content = config.optional_template("content")
        self._schemas, self._choice = MessageSchemas(config), ConnectionChoice(config)
        self.check_connections = self._schemas.check
        self.fails_alone = bool(self._schemas)
        self._functional_id = config.optional_text("functional_id")
        self._version = config.optional_text("version")
        if self._version and not re.fullmatch(X12_VERSION, self._version):
            raise sdk.InvalidConfig(f'version: must look like "004010X092A1", got {self._version}')

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Build a request with the messages, without any envelopes that they arrived in."""
        value = self._content.value(document, context.names) if self._content else document.value
        messages = value if isinstance(value, list) else [value]
        body = self._choice.body(document, context, _sender(document.value))
        if self._schemas:
            if not messages:
                raise sdk.data_error("content: the list has no message to send", field="content")
            return sdk.Request("send an interchange", {**body, "content": messages})
        if not messages or not all(map(_is_message, messages)):
            raise sdk.data_error(
                "content: must be a map with `message` and `segments`, or a list of such maps; "
                "to send named fields, set `schema`",
                field="content",
            )
        content = [{"message": each["message"], "segments": each["segments"]} for each in messages]
        return sdk.Request("send an interchange", {**body, "content": content})

    async def perform(
        self, client: Partner | dict[str, Partner], request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Record the interchange on the first call, and start its transport on the second."""
        client = chosen_client(client, request)
        ledger, body = Ledger(client, call), request.body
        call.before_send()
        if "number" not in body:
            outgoing = await asyncio.to_thread(self._checked, client, body["content"])
            effect = fingerprint(call.effect_key)

            async def record(_conflicts: int) -> None:
                await ledger.read_ahead([("effect", effect)], sent=1)
                await ledger.prepare(outgoing, effect)

            _, [prepared] = await ledger.update(record)
            if "connection" in body:
                prepared["connection"] = body["connection"]
            return sdk.Reply(
                next_request=sdk.Request(request.target, prepared),
                commit_first=True,
                cluster_effects=tuple(ledger.effects),
            )
        execution = await ledger.deliver(body)
        return sdk.Reply(
            ({"control_number": str(body["number"]), "execution": execution},),
            f"{execution} delivers interchange {body['number']} to {client.name}",
            cluster_effects=tuple(ledger.effects),
        )

    def _checked(self, partner: Partner, content: list[Any]) -> Outgoing:
        schemas = self._schemas.of(partner)
        messages = write_messages(content, schemas[0], partner.layout) if schemas else content
        outgoing = self._outgoing(partner, messages)
        if partner.characters == "standard":
            check_characters(outgoing.messages, partner)
        return outgoing

    def _outgoing(self, partner: Partner, messages: list[dict[str, Any]]) -> Outgoing:
        type_at, control_at = ("e1", "e2") if partner.is_x12 else ("e2", "e1")
        kind, *others = {_first_component(each["message"].get(type_at)) for each in messages}
        if others or not kind:
            raise sdk.data_error(
                f"content: every message needs the same type in message.{type_at}", field="content"
            )
        messages = [{**each, "message": {**each["message"], control_at: None}} for each in messages]
        if not partner.is_x12:
            if self._version:
                raise sdk.data_error("version: applies only to X12; remove it", field="version")
            return Outgoing(kind, messages, {"e7": self._functional_id})
        functional_id = self._functional_id
        version = self._group_version(messages)
        for schema in self._schemas.of(partner):
            functional_id = functional_id or schema.native.functional_id
            version = version or schema.native.version
        functional_id = functional_id or _FUNCTIONAL_IDS.get(kind)
        if functional_id is None:
            raise sdk.data_error(
                f"functional_id: set it to the GS01 code of transaction set {kind}",
                field="functional_id",
            )
        version = version or partner.version
        return Outgoing(kind, messages, group={"e1": functional_id, "e8": version})

    def _group_version(self, messages: list[dict[str, Any]]) -> str | None:
        versions = {*_guides(messages), self._version or ""} - {""}
        if len(versions) > 1:
            raise sdk.data_error(
                f"content: a group has one version, but message.e3 and `version` name "
                f"{' and '.join(sorted(versions))}; send the messages of each version separately",
                field="content",
            )
        return next(iter(versions), None)


def _sender(value: Any) -> str | None:
    """Return the connection from which `edi.receive` got a message, or all messages of a list."""
    if isinstance(value, list):
        senders = set(map(_sender, value))
        return senders.pop() if len(senders) == 1 else None
    envelope = value.get("edi") if isinstance(value, Mapping) else None
    return str(envelope.get("connection") or "") if isinstance(envelope, Mapping) else None


def _guides(messages: list[dict[str, Any]]) -> set[str]:
    references = (_first_component(each["message"].get("e3")) for each in messages)
    return set(filter(_GUIDE.fullmatch, references))


def _is_message(value: Any) -> bool:
    is_map = isinstance(value, Mapping)
    return is_map and isinstance(value.get("message"), Mapping) and "segments" in value


def _first_component(element: Any) -> str:
    element = element[0] if isinstance(element, list) and element else element
    return str((element.get("c1") if isinstance(element, Mapping) else element) or "")
