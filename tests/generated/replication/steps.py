"""Steps for the table `people`, each with a function that says what it makes of a row."""

PEOPLE = '$trigger.table = "people"'
FILES = {
    "tables/regions.csv": "country,region\nUS,America\nDE,Europe\nFR,Europe\n",
}


def _merge(**to):
    return {"type": "map", "merge": True, "to": to}


def _only(condition):
    return lambda row: row if condition(row) else None


STEPS = {
    "domestic": (
        {"type": "filter", "if": 'country = "US"'},
        _only(lambda row: row["country"] == "US"),
    ),
    "exported": (
        {"type": "filter", "if": '$not(country in ["DE"])'},
        _only(lambda row: row["country"] != "DE"),
    ),
    "mask": (
        _merge(card='"*" & $substring(card, -2)'),
        lambda row: row | {"card": "*" + row["card"][-2:]},
    ),
    "measure": (_merge(size="$length(body)"), lambda row: row | {"size": len(row["body"])}),
    "flag": (
        _merge(flag='country = "FR" ? "yes"'),
        lambda row: row | {"flag": "yes" if row["country"] == "FR" else None},
    ),
    "region": (
        {"type": "lookup", "table": "regions", "by": "country", "set": {"region": "region"}},
        lambda row: row | {"region": "America" if row["country"] == "US" else "Europe"},
    ),
    "decide": (
        {"type": "decision", "if": 'country = "DE"', "then": [{"id": "cut", **_merge(body='""')}]},
        lambda row: row | {"body": ""} if row["country"] == "DE" else row,
    ),
    "check": (
        {
            "type": "validate",
            "rules": [{"name": "known", "that": 'country != "FR"'}],
            "rejected": [{"id": "note", "type": "log", "message": "rejected"}],
        },
        _only(lambda row: row["country"] != "FR"),
    ),
    "remember": ({"type": "set", "set": {"country": "country"}}, lambda row: row),
    "rename": (
        {
            "type": "map",
            "to": {"number": "id", "country": "country", "card": "card", "body": "body"},
        },
        lambda row: {"number": row["id"]} | {one: row[one] for one in ("country", "card", "body")},
    ),
}


def written(names):
    return [{"id": name, "when": PEOPLE, **STEPS[name][0]} for name in names]


def transformed(rows, names):
    for name in names:
        rows = list(filter(None, map(STEPS[name][1], rows)))
    return rows
