"""Generate documents with values of every kind, and expressions that apply functions to them."""

import json
from random import Random
from typing import Any

from molecule.model.types.exact_number import ExactNumber, SpelledFloat

VALUES: dict[str, list[Any]] = {
    "text": [
        "", "a", "b", "a,b", " a \t b\n", "a\u00a0", "Köln", "straße", "İΑΣ", "😀x", "\uffff", "ƛ",
        "0", "true", 'q"\\', "{0}", "\x00",
    ],
    "number": [
        0, 1, -1, 2, 3, 7, 100, 2.0, -0.0, 0.1, 0.5, 1.5, -2.5, 2.675, 1.005, 0.1 + 0.2, 1e-7,
        0.00001234, 1 + 2**-15, 123456789012344.5, 2**53 - 1, 1 - 2**53, 94906267,
    ],
    "places": [0, 1, 2, 2, 3, 6, -1, -3, 100],
    "money": [
        "0", "-0.00", "1", "+7", "007", "19.99", "2.50", "-2.345", "0.005", "-0.004", "1e2",
        "1.5E-3",
        "0.00000001", "9" * 50, "0." + "0" * 55 + "1", "0." + "0" * 60, "9007199254740993", 3, 0.1,
    ],
    "time": [
        "2026-03-29T00:30:00Z", "2026-03-29T02:30:00", "2026-10-25T10:30:00.123+02:00",
        "2024-02-29", "0001-01-01T00:00:00Z",
        "2026-02-30", "1969-12-31T23:59:59.999-03:30", "1800-01-01T00:00:00Z",
        "9999-12-31T23:59:59Z", "2026-01-01T10:00:60Z",
    ],
    "zone": ["Europe/Berlin", "UTC", "America/St_Johns", "Asia/Kolkata", "Nowhere"],
    "picture": ["[Y0001]-[M01]-[D01]T[H01]:[m01]:[s01].[f001]", "[D].[M].[Y]", "[MNn]", "x", "[Y"],
    "flag": [True, False],
    "items": [
        [], [0], [1], [True], [1.0, 2], ["a", "b"], ["a"], [None], [[1], [2, 3]], [[]], [{}],
        [{"a": 1, "b": "x"}, {"b": "x", "a": 1.0}], [{"a": 1}, {"a": True}], [{"a": [1]}],
    ],
    "object": [
        {}, {"a": 1}, {"a": True}, {"b": 2.0, "a": None}, {"a": {"b": "x", "a": [1]}}, {"a": []},
        {"a": [{"a": 1}]}, {"a": "x", "_": "y"}, {"a": [1]}, {"a": [[1]]}, {"😀": 1, "\uffff": 2},
    ],
}  # fmt: skip
UNUSUAL = [
    2**53, -(2**63), 1e16, 1e21, 1e300, float("nan"), float("inf"), b"ab", (1, 2), {"a": b"ab"},
    ExactNumber("123456789012345678901"), ExactNumber("0.12345678901234567891"), [2**60],
    2**63 - 1, 2**64 - 1, {"a": 2**62}, b"", SpelledFloat("0.700"), SpelledFloat("1.0e2"),
]  # fmt: skip
FORMS = {
    "text": [
        "$uppercase(<text>)", "$lowercase(<text>)", "$trim(<text>)", "<text> & <any>",
        "<number> & <text>", "$substring(<text>, <places>)", "$string(<any>)", "$string(<number>)",
        "$substring(<text>, <places>, <places>)", "$substringBefore(<text>, <text>)",
        "$substringAfter(<text>, <text>)", "$replace(<text>, <text>, <text>)", "<text> ~> $trim",
        "$pad(<text>, <places>)", "$pad(<text>, <places>, <text>)", "$join(<items>, <text>)",
        "$join([<text>, <text>])", "<text> ~> $substring(1)", "$sha256(<text>)",
        "$local_date(<time>, <zone>)", "$utc_offset(<time>, <zone>)",
        "$format_time(<time>, <picture>, <zone>)", "$format_date(<time>, <picture>)",
        "$format_date(<time>, <picture>, <zone>)",
    ],
    "number": [
        "<number> + <number>", "<number> - <number>", "<number> * <number>", "<number> / <number>",
        "<number> % <number>", "-<number>", "$abs(<number>)", "$floor(<number>)", "$ceil(<number>)",
        "$max([<number>, <number>])", "$min([<number>, <number>])",
        "$round(<number>)", "$round(<number>, <places>)", "$number(<money>)", "$number(<any>)",
        "$length(<text>)", "$count(<any>)", "$count(<items>)", "$toMillis(<time>)", "$millis()",
        "$days_between(<time>, <time>)", "$days_between(<time>, <time>, <zone>)",
    ],
    "money": [
        "$add(<money>, <money>)", "$sub(<money>, <number>)", "$mul(<money>, <money>)",
        "$div(<money>, <money>, <places>)", "$round_half_up(<money>, <places>)",
        "$decimal(<money>)",
    ],
    "time": [
        "$instant(<time>)", "$instant(<time>, <zone>)", "$fromMillis(<number>)", "$now()",
        "$add_days(<time>, <places>)", "$add_months(<time>, <places>, <zone>)",
        '$parse_date(<time>, ["[Y]-[M]-[D]", <picture>], {"zone": <zone>})',
    ],
    "flag": [
        "<any> = <any>", "<any> != <any>", "<text> != <text>", "<number> = <number>",
        "<object> = <object>", "<items> != <items>", "items[0] != items[1]", "<number> < <number>",
        "<number> >= <number>", "<text> <= <text>", "<text> > <any>", "<flag> and <any>",
        "<any> or <flag>", "$not(<any>)", "$boolean(<any>)", "$exists(<any>)", "<any> in <items>",
        '<text> in ["a", "b"]', "<any> in [1, null, <any>]", "<any> in <any>",
        "$contains(<text>, <text>)",
    ],
    "items": ["[<any>, <any>]", "[<any>]", "$list(<any>)", "$split(<text>, <text>)"],
    "object": [
        '{"b": <any>, "a": <any>}', '{"a": <any>}', "$", "$merge([<object>, <object>])",
        '$merge([$, {"text": <any>, "7": <any>}])', "$merge(<items>)",
    ],
}  # fmt: skip
GENERAL_FORMS = [
    "<any> ? <same> : <same>", "<flag> ? <same>", "<same> ?? <same>", "<same> ?: <same>",
    "(<same>)", '$require(<same>, "needed")',
]  # fmt: skip
ROOTS = ["", "", "", "", "", "$.", "$$.", "$properties.", "$parent.", "$error."]
STEPS = [".a", ".a", ".`b`", "._", "[0]", "[0]", "[1]", "[-1]"]


def a_value(random: Random, kind: str) -> Any:
    if kind == "number" and random.random() < 0.3:
        return round(random.uniform(-1000, 1000), random.choice([1, 2, 3, 15]))
    if kind == "money" and random.random() < 0.5:
        return f"{random.uniform(-1000, 1000):.{random.randrange(5)}f}"
    return random.choice(VALUES[kind])


def a_document(random: Random, disorder: float, *, has_all_fields: bool = False) -> dict[str, Any]:
    document = {kind: a_value(random, kind) for kind in VALUES}
    for kind in VALUES:
        if random.random() < disorder:
            other = a_value(random, random.choice(list(VALUES)))
            document[kind] = random.choice([None, None, other, other, random.choice(UNUSUAL)])
        if not has_all_fields and random.random() < disorder:
            del document[kind]
    return document


def a_source(random: Random, kind: str, depth: int) -> str:
    if kind == "any" or random.random() < 0.03:
        kind = random.choice(list(VALUES))
    if depth and kind in FORMS and random.random() < 0.85:
        form = random.choice(FORMS[kind] if random.random() < 0.8 else GENERAL_FORMS)
        for name in ("same", "any", *VALUES):
            while f"<{name}>" in form:
                operand = a_source(random, kind if name == "same" else name, depth - 1)
                form = form.replace(f"<{name}>", operand, 1)
        return f"({form})" if random.random() < 0.6 else form
    chance = random.random()
    if chance < 0.25:
        return json.dumps(a_value(random, kind), ensure_ascii=random.random() < 0.5)
    if chance < 0.31:
        return random.choice(["missing", "missing", "null", "$parent", "$result", "'a\"b'"])
    steps = random.randrange(3) if kind in {"items", "object"} or chance > 0.95 else 0
    return random.choice(ROOTS) + kind + "".join(random.choices(STEPS, k=steps))
