"""Jobs that parse a file and map each record, with plain scripts that give the same result."""

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, Final

_LINES: Final = range(1, 5)


@dataclass(frozen=True, slots=True)
class FileJob:
    """An input file, the `to` of its map, and a script that turns its text into the records."""

    title: str
    content: Callable[[], str]
    to: dict[str, str]
    script: Callable[[str], Iterator[dict[str, Any]]]


def _lab_results() -> str:
    return "".join(
        f"MSH|^~\\&|LAB|NORTH|WARD|SOUTH|20260105120000||ORU^R01|M{number}|P|2.5\r"
        f"PID|1||P{number}||Roe^Kim||19751224|F\rOBR|1||R{number}|BLOOD\r"
        + "".join(f"OBX|{at}|NM|T{at}^Assay||{number % 90 + at}|mmol|1-99|N|||F\r" for at in _LINES)
        for number in range(2_000)
    )


def _purchase_orders() -> str:
    orders = "".join(
        f"ST*850*{number:04}~BEG*00*NE*P{number}**20260105~"
        + "".join(f"PO1*{at}*{number % 9 + at}*EA*4.75**VP*S-{at}~" for at in _LINES)
        + f"SE*{len(_LINES) + 3}*{number:04}~"
        for number in range(2_000)
    )
    return (
        f"ISA*00*{'':10}*00*{'':10}*ZZ*{'ACME':15}*ZZ*{'SHOP':15}*260105*1200*^*00501*000000001*0"
        f"*P*:~GS*PO*ACME*SHOP*20260105*1200*1*X*005010~{orders}GE*2000*1~IEA*1*000000001~"
    )


def _carts() -> str:
    carts = (
        {
            "id": number,
            "buyer": {"name": f"Buyer {number}", "town": f"Town {number % 40}"},
            "items": [{"sku": f"S-{at}", "count": (number + at) % 6} for at in _LINES],
        }
        for number in range(5_000)
    )
    return "".join(f"{json.dumps(one)}\n" for one in carts)


def _messages(text: str, delimiters: str, first_tag: str) -> list[dict[str, list[Any]]]:
    """Return each message's segments by tag, split into fields and components."""
    messages: list[dict[str, list[Any]]] = []
    for segment in text.split(delimiters[0])[:-1]:
        fields = [field.split(delimiters[2]) for field in segment.split(delimiters[1])]
        if fields[0] == [first_tag]:
            messages.append({})
        if messages:
            messages[-1].setdefault(fields[0][0], []).append(fields)
    return messages


def _map_results(text: str) -> Iterator[dict[str, Any]]:
    for message in _messages(text, "\r|^", "MSH"):
        (patient,) = message["PID"]
        values = [{"test": one[3][0], "value": int(one[5][0])} for one in message["OBX"]]
        yield {"id": patient[3][0], "name": f"{patient[5][1]} {patient[5][0]}", "values": values}


def _map_orders(text: str) -> Iterator[dict[str, Any]]:
    for message in _messages(text, "~*:", "ST"):
        items = [{"sku": one[7][0], "count": int(one[2][0])} for one in message["PO1"]]
        yield {"number": message["BEG"][0][3][0], "items": items}


def _map_carts(text: str) -> Iterator[dict[str, Any]]:
    for cart in map(json.loads, text.splitlines()):
        buyer, items = cart["buyer"], cart["items"]
        yield {
            "key": f"C-{cart['id']}",
            "party": {"name": buyer["name"].upper(), "place": {"town": buyer["town"]}},
            "total": sum(one["count"] for one in items),
            "lines": [{"item": one["sku"], "units": one["count"]} for one in items if one["count"]],
        }


BY_FORMAT: Final = {
    "hl7": FileJob(
        "2,000 HL7 messages, parsed and mapped",
        _lab_results,
        {
            "id": "PID.f3[0].c1",
            "name": 'PID.f5[0].c2 & " " & PID.f5[0].c1',
            "values[]": 'OBX.{"test": f3[0].c1, "value": $number(f5[0].c1)}',
        },
        _map_results,
    ),
    "x12": FileJob(
        "2,000 X12 orders, parsed and mapped",
        _purchase_orders,
        {
            "number": 'segments[tag = "BEG"].e3[0].c1',
            "items[]": 'segments[tag = "PO1"].{"sku": e7[0].c1, "count": $number(e2[0].c1)}',
        },
        _map_orders,
    ),
    "json_lines": FileJob(
        "5,000 JSON records, mapped to nested JSON",
        _carts,
        {
            "key": '"C-" & id',
            "party": '{"name": $uppercase(buyer.name), "place": {"town": buyer.town}}',
            "total": "$sum(items.count)",
            "lines[]": 'items[count > 0].{"item": sku, "units": count}',
        },
        _map_carts,
    ),
}
