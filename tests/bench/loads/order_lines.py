"""Write seeded order lines as CSV. An order has about four adjacent lines."""

import csv
import random
from collections.abc import Iterator
from datetime import date, timedelta
from pathlib import Path
from typing import Any, Final

COUNTRIES: Final = {
    "ch": "Switzerland",
    "br": "Brazil",
    "pl": "Poland",
    "gb": "Britain",
    "se": "Sweden",
    "us": "America",
    "fr": "France",
}
INVALID_DATE: Final = "0000-00-00"
_FIRST: Final = ("Café", "Büro", "Atelier", "Sklep", "Loja", "Depot")
_LAST: Final = ("Nordlicht", "L'Étoile", "Żuraw", "Açaí", "Harbour", "Fjäll")
_NOTES: Final = ("Side entrance", "Pallet, not parcel", 'Label says "keep cool"', "Après midi")
_STATES: Final = ("cancelled", *("open", "paid", "shipped") * 3)


def file_of(job: str) -> str:
    return {"bad-rows": "bad.csv", "delete-missing": "next.csv"}.get(job, "lines.csv")


def write(path: Path, ids: range) -> None:
    """Write a file. `bad.csv` has 5% invalid dates; `next.csv` lacks 2% of lines and changes 2%."""
    draw, name = random.Random(5), path.name
    with path.open("w", newline="", encoding="utf-8") as file:
        writer = csv.writer(file)
        writer.writerow(next(_lines(ids)))
        for line in _lines(ids):
            chance = draw.random()
            if name == "bad.csv" and chance < 0.05:
                line["order_date"] = INVALID_DATE
            if name == "next.csv" and chance < 0.04:
                line["note"] = "Changed"
            if name != "next.csv" or chance > 0.02:
                writer.writerow(line.values())


def _lines(ids: range) -> Iterator[dict[str, Any]]:
    draw, order = random.Random(4), ids.start
    for number in ids:
        if number == ids.start or draw.random() < 0.25:
            order, customer = order + 1, draw.randint(1, 20_000)
            country = draw.choice(list(COUNTRIES))
            day = date(2026, 1, 1) + timedelta(draw.randrange(360))
        cents = draw.randint(50, 99_999)
        yield {
            "line_id": number,
            "order_no": order,
            "customer_id": customer,
            "customer_name": f"{_FIRST[customer % 6]} {_LAST[customer // 6 % 6]}",
            "country": country,
            "status": draw.choice(_STATES),
            "quantity": draw.randint(1, 20),
            "unit_price": f"{cents // 100}.{cents % 100:02}",
            "discount": f"0.{draw.randrange(31):02}" if draw.random() < 0.7 else "",
            "order_date": day,
            "updated_at": f"{day}T{draw.randrange(24):02}:{draw.randrange(60):02}:00Z",
            "note": draw.choice(_NOTES) if draw.random() < 0.3 else "",
        }
