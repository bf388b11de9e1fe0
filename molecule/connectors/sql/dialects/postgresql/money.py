"""Write amounts for the type `money`, whose parser skips thousands separators anywhere.

A column accepts the server's own form or a plain number. Text such as `12,50` is refused.
"""

import re
from dataclasses import dataclass
from functools import cache
from typing import Any, Final

from molecule.connectors.sql.dialects.value_conversion import to_decimal, to_integer

SAMPLES: Final = "SELECT CAST(CAST(11111 AS money) AS text), CAST(CAST(-11111 AS money) AS text)"
_SAMPLE: Final = re.compile(r"(\D*)1+(\D*)(1+)(?:(\D)(0+))?(\D*)")


@dataclass(frozen=True, slots=True)
class MoneyFormat:
    """The way in which a session's `lc_monetary` spells amounts."""

    own_form: re.Pattern[str]
    point: str | None
    """None if the currency has no decimal places."""

    def text(self, name: str, value: Any) -> str:
        """Return the text of a plain number or of an amount as a query returns it."""
        if isinstance(value, str) and self.own_form.fullmatch(value):
            return value
        if self.point is None:
            return str(to_integer(name, value, "money"))
        return format(to_decimal(name, value, "money"), "f").replace(".", self.point)


@cache
def format_of(*samples: str) -> MoneyFormat:
    """Return the format that the row of `SAMPLES` shows."""
    forms, point = [], None
    for sample in filter(None, map(_SAMPLE.fullmatch, samples)):
        before, separator, group, mark, places, after = map(re.escape, sample.groups(""))
        whole = f"[0-9]{{1,{len(group)}}}(?:{separator}[0-9]{{{len(group)}}})*"
        point = sample[4]
        # Without a currency's sign, `1.250` could be either this form or a plain number.
        if (sample[1] + sample[6]).strip("-() "):
            forms.append(f"{before}{whole}{mark}[0-9]{{{len(places)}}}{after}")
    return MoneyFormat(re.compile("|".join(forms) or "(?!)"), point)
