"""Translate Trading Partner shapes that exchange X12 or EDIFACT with one partner over AS2."""

from typing import Any, Final
from xml.etree.ElementTree import Element

from molecule.boomi import yaml_layout
from molecule.boomi.connectors import usage
from molecule.boomi.connectors.call import Result, ignore, ignore_all, user_of
from molecule.boomi.connectors.connection_model import FILL_IN, Connection, register
from molecule.boomi.connectors.web_connections import plain_url
from molecule.boomi.export_reader import Component
from molecule.boomi.jsonata_text import literal
from molecule.boomi.translation import Items, Step, UntranslatableError, child, is_set
from molecule.boomi.values import Values

_HINT: Final = "write an `edi` connection for each partner, and use `edi.receive` or `edi.send`"
_DETACHED: Final = "detachedline"
_CIPHERS: Final = {"tripledes": "3des", **{f"aes-{n}": f"aes{n}" for n in (128, 192, 256)}}
_DIGESTS: Final = {name.upper(): name for name in ("sha1", "sha256", "sha384", "sha512")}
_ELEMENTS: Final = {"stardelimited": "*", "bardelimited": "|", "commadelimited": ","}
_SEGMENTS: Final = {"tilde": "~", "newline": "\n", "singlequote": "'"}


def detach_lines(process: Component) -> None:
    """Take the paths for acknowledgements, errors and archiving out of a process's graph."""
    for shape in process.body.findall("shapes/shape"):
        if shape.find("configuration/tradingpartneraction") is not None:
            kept = {"1", "documents"} if shape.get("shapetype") == "start" else set()
            for line in shape.findall("dragpoints/dragpoint"):
                if line.get("identifier", "").lower() not in kept:
                    line.tag = _DETACHED


def translate(options: Element, values: Values, *, is_start: bool) -> Result:
    translation, standard = values.translation, options.get("standard", "")
    references = options.findall("TradingPartners/TradingPartner")
    if standard not in {"x12", "edifact"} or len(references) != 1:
        raise UntranslatableError("the shape does not name one X12 or EDIFACT partner", _HINT)
    partner = translation.require(references[0].get("partnerId"), "trading partner")
    own_id = options.get("myTradingPartnerId") or child(
        options, "MyCompanies/*/TradingPartner"
    ).get("partnerId")
    company = translation.require(own_id, "trading partner")
    methods = {each.get("method") for each in partner.body.iter("CommunicationOption")}
    if ({options.get("communicationMethod")} - {None} or methods) != {"as2"}:
        raise UntranslatableError("the partner's transport is not AS2", _HINT)
    if any(each.body.find(".//dataprocess/*") is not None for each in (partner, company)):
        raise UntranslatableError("the transport has processing steps", _HINT)
    ignore_all(options)
    name = translation.names[partner.id]
    transport = f"deliver-to-{name}"
    agreement = _agreement(standard, partner.body, company.body) | {"transport": transport}
    link, subject = _as2(partner.body, company.body, name)
    note = "set `first_control_number` above the last number that Boomi sent"
    edi = register(translation, partner.id, Connection("edi", {}, agreement, [note]))
    as2 = register(translation, partner.id, link)
    send = {"id": "send", "type": "as2.send", "connection": as2}
    send["content_type"] = "application/edi-x12" if standard == "x12" else "application/edifact"
    send |= {"subject": literal(subject)} if subject else {}
    content = yaml_layout.dump(
        {"molecule": 2, "process": transport, "trigger": {"type": "manual"}, "steps": [send]}
    )
    is_taken = transport in translation.names.values()
    if is_taken or translation.files.setdefault(f"processes/{transport}.yaml", content) != content:
        raise UntranslatableError(f"another process is named {transport}", _HINT)
    values.review(
        "each message is parsed and has its own interchange, acknowledgements are automatic, "
        "and invalid messages become dead letters",
        "add `validate` for the rules of the profile",
    )
    step: Step = {"type": "edi.receive" if is_start else "edi.send", "connection": edi}
    trigger = {"type": "as2.listen", "connection": as2} if is_start else None
    items = (
        [step, *_text_readers(options, values)]
        if is_start
        else [*_text_input(options, values), step]
    )
    return Result([*items, *_lost_paths(options, values)], parsed=True, trigger=trigger)


def _text_readers(options: Element, values: Values) -> Items:
    """Return a placeholder if a shape would use a received message's JSON as its EDI text."""
    for shape in usage.content_readers(*usage.locate(values, options)):
        kind = shape.get("shapetype")
        copies = kind != "notify" and shape.find(".//*[@valueType='current']") is not None
        if copies or kind == "connectoraction":
            reason = f"{shape.get('name')} uses the EDI text, but receives a parsed message"
            hint = "write the text with `combine` and `format`, or use it before `edi.receive`"
            return [UntranslatableError(reason, hint)]
    return []


def _text_input(options: Element, values: Values) -> Items:
    """Return a placeholder unless the document is a message, as the process's own maps write."""
    earlier = usage.earlier_shapes(*usage.locate(values, options))
    if values.state.parsed or any(shape.get("shapetype") == "map" for shape in earlier):
        return []
    hint = 'parse it with `split`, or add `"as_message": true` to its map\'s `write_` function'
    return [UntranslatableError("the document is EDI text, but `edi.send` takes a message", hint)]


def _lost_paths(options: Element, values: Values) -> Items:
    """Return a placeholder for each detached path that does more than stop or acknowledge."""
    process, _ = usage.locate(values, options)
    shapes = {shape.get("name"): shape for shape in process.body.iter("shape")}
    own = next(shape for shape in shapes.values() if options in shape.iter())
    items: Items = []
    for line in own.iter(_DETACHED):
        label = line.get("text") or line.get("identifier") or ""
        replaced = {"stop", "tradingpartneraction"} if label.lower().startswith("ack") else {"stop"}
        target = shapes.get(line.get("toShape"))
        if target is not None and target.get("shapetype") not in replaced:
            reason = f"the shapes on the {label} path are not imported"
            items.append(UntranslatableError(reason, "use `try` or `branch` around the step"))
    return items


def _agreement(standard: str, partner: Element, company: Element) -> dict[str, Any]:
    agreement: dict[str, Any] = {"standard": standard}
    envelope = ".//ISAControlInfo" if standard == "x12" else ".//UNBControlInfo"
    for side, body in (("local", company), ("partner", partner)):
        ignore(body, "classification standard")
        for contact in body.iter("ContactInfo"):
            ignore_all(contact)
        header = child(body, envelope)
        agreement[f"{side}_id"] = header.get("interchangeid") or header.get("interchangeId")
        if not agreement[f"{side}_id"]:
            raise UntranslatableError(f"the {side} interchange ID is empty", _HINT)
        qualifier = header.get("interchangeidqual") or header.get("interchangeIdQual")
        agreement[f"{side}_qualifier"] = is_set(qualifier) and qualifier
        for group in body.iter("GSControlInfo"):
            agreement[f"{side}_application"] = group.get("applicationcode")
    header = child(partner, envelope)
    options = child(partner, ".//X12Options" if standard == "x12" else ".//EdifactOptions")
    if standard == "x12":
        agreement["version"] = child(partner, ".//GSControlInfo").get("gsVersion")
        agreement["layout"] = {
            "element": _choice(_ELEMENTS, options.get("fileDelimiter", "stardelimited")),
            "segment": _choice(_SEGMENTS, options.get("segmentchar", "tilde")),
            "component": header.get("componentelementseparator") or ">",
        }
    elif partner.find(".//*[@useFunctionalGroups='true']") is not None:
        raise UntranslatableError("the partner needs EDIFACT functional groups", _HINT)
    elif syntax := header.get("syntaxId"):
        agreement["version"] = f"{syntax}:{header.get('syntaxVersion', '3')}"
    if header.get("testindicator") == "T" or header.get("testIndicator") == "1":
        agreement["usage"] = "test"
    documents = partner.findall(".//PartnerDocumentOptions/*")
    if options.get("acknowledgementoption") == "donotackitem":
        agreement["acknowledge_with"] = "none"
    elif any(is_set(each.get("use999Ack")) for each in documents):
        agreement["acknowledge_with"] = "999"
    if not any(is_set(each.get("expectAckForOutbound")) for each in documents):
        agreement["expect"] = "none"
    return {name: value for name, value in agreement.items() if value}


def _as2(partner: Element, company: Element, name: str) -> tuple[Connection, str]:
    """Return the AS2 connection, and the subject of its messages."""
    theirs, ours = (child(body, ".//ActionObject[AS2PartnerObject]") for body in (partner, company))
    source = ours if is_set(theirs.get("useMyTradingPartnerOptions")) else theirs
    message, receipt = child(source, "*/AS2MessageOptions"), child(source, "*/AS2MDNOptions")
    options: dict[str, Any] = {
        "local_id": child(ours, "*/partnerInfo").get("as2Id"),
        "partner_id": child(theirs, "*/partnerInfo").get("as2Id"),
        **dict.fromkeys(("sign", "encrypt", "receipt"), "none"),
    }
    if not all(options.values()):
        raise UntranslatableError("an AS2 name is empty", _HINT)
    if is_set(message.get("signed")):
        options["sign"] = _choice(_DIGESTS, message.get("signingDigestAlg", "SHA1"))
    if is_set(message.get("encrypted")):
        options["encrypt"] = _choice(_CIPHERS, message.get("encryptionAlgorithm", "tripledes"))
    if is_set(message.get("compressed")):
        options["compress"] = True
    if is_set(receipt.get("requestMDN")):
        options["receipt"] = "signed" if is_set(receipt.get("signed")) else "unsigned"
    address = child(partner, ".//AS2SendSettings")
    settings: dict[str, Any] = {
        "base_url": plain_url(address.get("url", "")),
        "identity": "as2-identity",
        "partner_certificate": f"{name}-certificate",
    }
    if address.get("authenticationType") == "BASIC":
        auth = {"type": "basic", "user": user_of(address) or FILL_IN}
        settings |= {"auth": auth, "credential": name}
    notes = ["set `listen` to receive messages, which must be signed and encrypted"]
    if receipt.get("synchronous") == "async":
        notes.append("set `receipt_url` for asynchronous receipts")
    return Connection("as2", settings, options, notes), message.get("subject", "")


def _choice(translations: dict[str, str], value: str) -> str:
    if value not in translations:
        raise UntranslatableError(f"the partner's setting {value} has no translation", _HINT)
    return translations[value]
