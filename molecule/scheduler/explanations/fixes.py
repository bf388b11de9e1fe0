"""Word the fix for each kind of failure. `{step}` and `{connection}` stand for their names."""

from collections.abc import Mapping
from typing import Final

from molecule.model.responses.next_steps import NextStepKind
from molecule.model.runtime.failures.failure_causes import FailureCause as Cause

_UNTRUSTED: Final = "Check the target's certificate or host key, and what {connection} trusts."
_INVALID_REQUEST: Final = (
    "The target found the request invalid. Correct the field that its response names, in {step} "
    "or in the document."
)
_REDIRECTED: Final = "The target redirects this request. Put its final address into {connection}."

FIXES: Final[Mapping[str, tuple[NextStepKind, str]]] = {
    Cause.MISSING_TABLE: (
        "step",
        (
            "Create the table in the database of {connection}, or correct its name and schema in "
            "{step}. An insert or upsert creates it with `create: true`."
        ),
    ),
    Cause.WEB_PAGE: (
        "connection",
        (
            "The target sent a web page instead of data. If it is under maintenance, retry later. "
            "Otherwise check the address of {connection}, and how it signs in."
        ),
    ),
    Cause.MISSING_COLUMN: (
        "step",
        (
            "Add the column to the table, or correct its name in {step}. An insert or upsert adds "
            "it with `new_columns: add`."
        ),
    ),
    Cause.MISSING_ROUTINE: (
        "step",
        (
            "Correct the name of the function, procedure or operator in {step}, or cast its "
            "arguments to the types that it takes."
        ),
    ),
    Cause.MISSING_GRANT: (
        "connection",
        (
            "Ask the database's administrator to GRANT the user of {connection} access to the "
            "object that the error names. Then retry."
        ),
    ),
    Cause.MISSING_DATABASE: (
        "connection",
        "Correct the database's name in the URL of {connection}, or create the database.",
    ),
    Cause.SYNTAX: ("step", "Correct the SQL of {step} at the position that the error quotes."),
    Cause.FOREIGN_KEY: (
        "value",
        (
            "Write the row that this one refers to first, or correct the key. Before a delete, "
            "remove the rows that refer to this one. Then retry."
        ),
    ),
    Cause.DUPLICATE_KEY: (
        "value",
        (
            "A row with this key exists. To update it, make {step} an upsert that matches on the "
            "key's columns. Otherwise correct the key at its source."
        ),
    ),
    Cause.NULL_VALUE: (
        "value",
        (
            "The column requires a value. Fill it in at the source, map a field to it in {step}, "
            "or give the column a default."
        ),
    ),
    Cause.CHECK: (
        "value",
        "Correct the value at its source, so that it satisfies the check that the error names.",
    ),
    Cause.TOO_LONG: ("value", "Widen the column, or shorten the text at its source."),
    Cause.OUT_OF_RANGE: (
        "value",
        "Give the column a wider number type, or correct the number at its source.",
    ),
    Cause.LOSS: (
        "value",
        (
            "The column would lose a part of this value. Widen the column, or accept the loss with "
            "`rounding: allow` in {step}."
        ),
    ),
    Cause.BAD_DATE: (
        "value",
        (
            "Correct the date or time at its source. If it only has another format, convert it to "
            "ISO 8601, such as 2026-03-31, before {step}."
        ),
    ),
    Cause.WRONG_TYPE: (
        "value",
        (
            "Correct the value at its source. If it only has another format, convert it to the "
            "column's type before {step}."
        ),
    ),
    Cause.NOT_TLS: (
        "connection",
        (
            "The server does not use TLS on this port. In {connection}, use its TLS port, or an "
            "address without TLS, such as http://, if the network is trusted."
        ),
    ),
    Cause.UNTRUSTED: ("connection", _UNTRUSTED),
    Cause.REDIRECT: ("connection", _REDIRECTED),
    "certificate": ("connection", _UNTRUSTED),
    "host_key": ("connection", _UNTRUSTED),
    "unknown_host": (
        "connection",
        "Correct the host name in {connection}, or the DNS configuration of the nodes.",
    ),
    "proxy": ("connection", "Check the proxy of {connection}, and that it allows the target."),
    "timed_out": (
        "connection",
        (
            "Check that the target of {connection} responds. If it is only slow, raise the timeout "
            "of {step}."
        ),
    ),
    "pool_exhausted": (
        "connection",
        "Enlarge the pool of {connection}, or limit the concurrency of the process.",
    ),
    **{f"http_{status}": ("connection", _REDIRECTED) for status in (301, 302, 307, 308)},
    "http_400": ("step", _INVALID_REQUEST),
    "http_422": ("step", _INVALID_REQUEST),
    "http_404": ("step", "Check the path in {step}, and that the record exists in the target."),
    "http_405": ("step", "The path does not allow this method. Correct one of them in {step}."),
    "http_406": ("step", "Set an Accept header in {step} for a format that the target offers."),
    "http_409": (
        "step",
        "The record exists already or has changed. Read it in the target, and update it instead.",
    ),
    "http_412": ("step", "The record has changed. Read its current version again before {step}."),
    "http_413": ("step", "Send fewer records in each request of {step}."),
    "http_415": ("step", "Send the body of {step} in a content type that the target accepts."),
    "http_429": (
        "connection",
        (
            "The target limits its callers. Limit the rate of {connection} to less than the target "
            "allows, then retry."
        ),
    ),
}
"""The place and the wording of the fix, by cause or else by error code."""

_NEEDS_NUMBER: Final = (
    "An operand in {step} is no number. Join strings with & instead of +, read a format such as "
    '"1.234,50" with $parse_decimal, and give an empty string a default with (FIELD ?: 0).'
)
_UNLIKE_TYPES: Final = (
    "The comparison in {step} has two kinds of value. Select one item of a list with [0], read a "
    "formatted number with $parse_decimal, or give an empty string a default with (FIELD ?: 0)."
)
_NO_FUNCTION: Final = "Start the function's name in {step} with $, as in $sum(lines.price)."

EXPRESSION_FIXES: Final[Mapping[str, str]] = {
    **dict.fromkeys(("T2001", "T2002", "D1002"), _NEEDS_NUMBER),
    "T2009": _UNLIKE_TYPES,
    "T1006": _NO_FUNCTION,
    "T0410": (
        "A function in {step} got the wrong kind of value. Convert it with $string or $number, "
        "or select one item of a list with [0]."
    ),
    "T0412": (
        "A function in {step} got a list with the wrong kind of items. Convert each item, as in "
        'lines.id.$string($), and leave out empty strings with LIST[$ != ""].'
    ),
    "number_format": (
        "Correct the value. If it is right, choose its format in the Number conversion of {step}."
    ),
    "T1003": "A key of an object in {step} is no string. Put a fixed key in double quotes.",
    "D1001": "A calculation in {step} has no finite result. Test the divisor for 0 first.",
}
"""The wording of the fix for an expression that has failed, by JSONata's error code."""
