"""MT940: a statement is read with exact amounts, or refused if it does not balance."""

import pytest

from molecule.formats.format_detection import detect_format
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, UnreadableInput
from molecule.model.codec import lossless_json

STATEMENT = """:20:A-REFERENCE-OF-24-LETTERS
:25:DE02100100100006820101
:28C:17/1
:60F:D251230EUR100,00
:61:2512310102C1250,50NTRFINV-7//B-1
:86:166?00CREDIT?20EREF+E-7?21SVWZ+Invoice 7?30BYLADEM1?31DE0212
03?32Müller
:61:260102RC0,10NMSCNONREF
:86:Returned
at 12:30
:61:260102RD20,NCHGNONREF
:62F:C260102EUR1170,40
:64:C260102EUR1170,40
:86:Thank you
-
"""
EMPTY = ":20:2\n:25:X\n:28C:18\n:60M:C260102EUR5,\n:62M:C260103EUR5,\n"


def outcomes(text, encoding="utf-8", **options):
    found = read([text.encode(encoding)], ReadOptions("mt940", **options))
    return [one.reason if isinstance(one, BadRecord) else one.value for one in found]


def test_a_statement_has_its_balances_and_entries():
    first, second = outcomes(STATEMENT + EMPTY)
    paid, returned, refunded = first.pop("entries")
    assert first == {
        "reference": "A-REFERENCE-OF-24-LETTERS",
        "account": "DE02100100100006820101",
        "number": "17/1",
        "currency": "EUR",
        "opening_date": "2025-12-30",
        "opening_balance": -100,
        "closing_date": "2026-01-02",
        "closing_balance": 1170.4,
        "information": "Thank you",
    }
    amounts = [one["amount"] for one in (paid, returned, refunded)]
    assert lossless_json.dumps(amounts) == b"[1250.50,-0.10,20]"
    assert paid.pop("details").startswith("166?00CREDIT?20EREF+")
    assert paid == {
        "value_date": "2025-12-31",
        "entry_date": "2026-01-02",
        "amount": 1250.5,
        "is_reversal": False,
        "type": "NTRF",
        "customer_reference": "INV-7",
        "bank_reference": "B-1",
        "extra_details": None,
        "purpose": "Invoice 7",
        "counterparty_name": "Müller",
        "counterparty_account": "DE021203",
        "counterparty_bank": "BYLADEM1",
        "end_to_end_reference": "E-7",
        "mandate_reference": None,
    }
    assert (returned["details"], returned["is_reversal"]) == ("Returned\nat 12:30", True)
    assert (refunded["details"], second["entries"]) == (None, [])


@pytest.mark.parametrize(
    "text",
    [
        STATEMENT.replace("\n", "\r\n"),
        STATEMENT.replace("\n", "\r"),
        "\ufeff" + STATEMENT,
        "BANKNL2A\n940\n\n" + STATEMENT,
        "\x01" + STATEMENT.rstrip() + "\x03",
        "{1:F01BANK}{2:O940BANK}{4:\n" + STATEMENT.rstrip() + "}{5:{CHK:1}}",
        "{1:F01BANK}{2:O940BANK}{4:" + STATEMENT.rstrip() + "}",
    ],
)
def test_line_ends_and_envelopes_change_nothing(text):
    assert detect_format("statement.sta", text.encode()) == "mt940"
    assert outcomes(text) == outcomes(STATEMENT)
    assert outcomes(text + "\n" + text.lstrip("\ufeff")) == outcomes(STATEMENT) * 2


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("1250,50", "1250,55", "add up to 1170.45, but the closing balance is 1170.40 EUR"),
        (":61:260102RD20,NCHGNONREF\n", "", "the 2 entries add up to 1150.40"),
        ("1250,50", "1.250,50", "closing balance is"),
        ("62F:C260102EUR", "62F:C260102USD", "closing balance is 1170.40 USD"),
        (":62F:C260102EUR1170,40\n", "", "may be cut off"),
        (":64:", ":61:", "follows the closing balance"),
        ("RC0,10", "X0,10", "the field :61: is malformed"),
        ("0,10", "0,1,0", "an amount is missing or malformed"),
        (":61:251231", ":61:251331", "a date is invalid"),
        (":20:", ":19:", "lacks the field :20:"),
    ],
)
def test_a_damaged_statement_is_invalid_and_spoils_no_other(old, new, reason, caplog):
    first, second = outcomes(STATEMENT.replace(old, new) + EMPTY)
    assert reason in first
    assert (second["number"], caplog.text) == ("18", "")


def test_a_long_reference_and_the_thirtieth_of_february():
    text = STATEMENT.replace("260102RD20,NCHGNONREF", "260230RD20,NCHGNL47INGB9999999999\nAnn")
    entry = outcomes(text)[0]["entries"][2]
    assert (entry["customer_reference"], entry["extra_details"]) == ("NL47INGB9999999999", "Ann")
    assert entry["value_date"] == "2026-02-28"


def test_limits_charsets_and_other_files():
    assert "longer than the limit" in outcomes(STATEMENT, record_bytes_max=200)[0]
    assert outcomes(STATEMENT, "cp1252", charset="windows-1252") == outcomes(STATEMENT)
    with pytest.raises(UnreadableInput, match="set `charset`"):
        outcomes(STATEMENT, "cp1252")
    with pytest.raises(UnreadableInput, match="not MT940"):
        outcomes("a,b\n1,2\n")
