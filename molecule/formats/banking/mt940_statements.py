"""Read MT940 bank statements, one record for each.

Invariant: the entries of a record add up to the difference of its balances.
"""

import logging
import re
from collections.abc import Iterable, Iterator
from decimal import Decimal
from typing import Any, Final

import mt940

from molecule.formats.records import BadRecord, ReadOptions, ReadResult, Record, UnreadableInput
from molecule.formats.text_input import NumberedLine, invalid_charset
from molecule.model.codec import lossless_json
from molecule.model.types.field_types import nest

_START: Final = re.compile(rb"(?:[\x01\x03]|.*\{4:)*(?=:20:)")
"""The first field, which may follow a control character or the blocks of a SWIFT header."""
_OWN_FIELD: Final = re.compile(rb":(?:25|6[0-2][FM]?):")
_CLOSING: Final = re.compile(r"^:62[FM]?:.*", re.MULTILINE)
_OPENING: Final = re.compile(r"^:60[FM]?:", re.MULTILINE)
_ENTRY: Final = re.compile(r"^:61:", re.MULTILINE)
_INFORMATION: Final = re.compile(r"^:86:(.*(?:\n(?![-{$\x03]|:\w+:).*)*)", re.MULTILINE)
_STRUCTURED: Final = {
    "purpose": "purpose",
    "counterparty_name": "applicant_name",
    "counterparty_account": "applicant_iban",
    "counterparty_bank": "applicant_bin",
    "end_to_end_reference": "end_to_end_reference",
    "mandate_reference": "additional_position_reference",
}
"""The library's name for each part of the details that German banks structure with `?20`."""
_LONG_REFERENCES: Final = mt940.tags.StatementGLS()
"""The library's default cuts a reference, which may be an IBAN, after 16 characters."""
_TYPES: Final = {
    "opening_date": "date",
    "opening_balance": "decimal",
    "closing_date": "date",
    "closing_balance": "decimal",
    "entries": nest({"value_date": "date", "entry_date": "date", "amount": "decimal"}),
}

# The library logs the fields that it cannot parse, which would put payments into the node's log.
logging.getLogger("mt940").setLevel(logging.CRITICAL)


def mt940_records(lines: Iterable[NumberedLine], options: ReadOptions) -> Iterator[ReadResult]:
    """Yield each statement, or page of one. Raises `UnreadableInput`."""
    for number, (line, content) in enumerate(_statements(lines, options.record_bytes_max)):
        if len(content) > options.record_bytes_max:
            reason = f"the statement is longer than {options.size_limit()}"
            yield BadRecord(number, line, reason, content)
            continue
        try:
            text = content.decode(options.codec)
        except UnicodeDecodeError as error:
            where = f"in line {line + len(content[: error.start + 1].splitlines()) - 1}"
            raise UnreadableInput(invalid_charset(options.charset, where)) from None
        try:
            value = _statement(re.sub(r"\r\n?", "\n", text))
        except ValueError as error:
            yield BadRecord(number, line, str(error), content)
        else:
            yield Record(number, line, value, len(content), types=_TYPES, content=content)


def _statements(lines: Iterable[NumberedLine], bytes_max: int) -> Iterator[tuple[int, bytes]]:
    """Yield the first line and the content of each statement, which the library would merge."""
    first, content, has_text = 0, bytearray(), False
    for number, line in lines:
        start = _START.match(line) if b":20:" in line else None
        if start or (not first and _OWN_FIELD.match(line)):
            if first:
                yield first, bytes(content)
            first, content = number, bytearray(line[start.end() if start else 0 :])
        elif first and len(content) <= bytes_max:
            content += line
        has_text = has_text or bool(line.strip())
    if first:
        yield first, bytes(content)
    elif has_text:
        raise UnreadableInput("the file is not MT940: no line starts with the field :20:")


def _statement(text: str) -> dict[str, Any]:
    """Return the value of a statement. Raises `ValueError`."""
    closings = list(_CLOSING.finditer(text))
    if len(closings) != 1 or len(_OPENING.findall(text)) != 1:
        raise ValueError(
            "the statement must have one opening balance (:60:) and one closing balance (:62:); "
            "it may be cut off, or an interim report (MT942)"
        )
    # The library would add the statement's own :86: to the details of its last entry.
    body, rest = text[: closings[0].end()], text[closings[0].end() :]
    if _ENTRY.search(rest):
        raise ValueError("an entry (:61:) follows the closing balance")
    parsed = _parse(body)
    opening, closing = (_balance(parsed.data, name) for name in ("opening", "closing"))
    entries = [one.data for one in parsed]
    currency, total = opening.amount.currency, sum(one["amount"].amount for one in entries)
    if (opening.amount.amount + total, currency) != (
        closing.amount.amount,
        closing.amount.currency,
    ):
        raise ValueError(
            f"the opening balance of {opening.amount} and the {len(entries)} entries add up to "
            f"{opening.amount.amount + total}, but the closing balance is {closing.amount}; ask "
            "the bank for the statement again"
        )
    return {
        "reference": _field(body, "20"),
        "account": _field(body, "25"),
        "number": _field(body, "28C?"),
        "currency": currency,
        "opening_date": opening.date.isoformat(),
        "opening_balance": _number(opening.amount.amount),
        "closing_date": closing.date.isoformat(),
        "closing_balance": _number(closing.amount.amount),
        "information": "\n".join(map(str.strip, _INFORMATION.findall(rest))) or None,
        "entries": list(map(_entry, entries)),
    }


def _parse(text: str) -> mt940.models.Transactions:
    parsed = mt940.models.Transactions(
        {"post_transaction_details": [_details]},
        {61: _LONG_REFERENCES},
        options=mt940.Options.all(),
    )
    try:
        parsed.parse(text)
    except RuntimeError as error:
        _, tag, value = error.args
        raise ValueError(f"the field :{tag.id}: is malformed: {value[:80]!r}") from None
    except ArithmeticError:
        raise ValueError("an amount is missing or malformed") from None
    except ValueError as error:
        raise ValueError(f"a date is invalid: {error}") from None
    return parsed


def _details(parsed: Any, tag: Any, groups: dict[str, Any], result: dict[str, Any]) -> Any:
    """Keep the text of :86: beside its parts, because the library drops some of it."""
    text = result["transaction_details"]
    parts = mt940.processors.transaction_details_post_processor(parsed, tag, groups, dict(result))
    return {"details": text, **{name: parts.get(key) for name, key in _STRUCTURED.items()}}


def _balance(fields: dict[str, Any], name: str) -> Any:
    keys = (f"{kind}{name}_balance" for kind in ("final_", "intermediate_", ""))
    return next(fields[key] for key in keys if key in fields)


def _field(text: str, tag: str) -> str:
    """Return a field of one line. The library would cut one that is longer than SWIFT allows."""
    match = re.search(rf"^:{tag}:(.*)", text, re.MULTILINE)
    if match is None:
        raise ValueError(f"the statement lacks the field :{tag.removesuffix('?')}:")
    return match[1].strip()


def _entry(fields: dict[str, Any]) -> dict[str, Any]:
    texts = {
        "type": "id",
        **{name: name for name in ("customer_reference", "bank_reference", "extra_details")},
        **{name: name for name in ("details", *_STRUCTURED)},
    }
    return {
        "value_date": fields["date"].isoformat(),
        "entry_date": fields["entry_date"].isoformat() if "entry_date" in fields else None,
        "amount": _number(fields["amount"].amount),
        "is_reversal": fields["status"].upper().startswith("R"),
        **{name: (fields.get(key) or "").strip() or None for name, key in texts.items()},
    }


def _number(amount: Decimal) -> Any:
    return lossless_json.loads(f"{amount:f}")
