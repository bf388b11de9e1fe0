"""Hold the responses from which the account is made, and name their items."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from molecule.model.alerting.problems import ProblemName
from molecule.node.operation_handlers import View

_NAMES_MAX: Final = 3


@dataclass(slots=True)
class Sources:
    """The responses that one caller has received, without those that it may not read."""

    views: dict[str, View] = field(default_factory=dict)
    errors: dict[str, str] = field(default_factory=dict)
    """The reason why a source could not be read, by its name."""
    has_role: bool = True
    is_limited: bool = False

    def items(self, name: str) -> list[View]:
        """Return the first page of a list."""
        return list(self.views.get(name, {}).get("items", ()))

    def count(self, name: str, noun: str) -> str:
        """Return the length of a list in words. If a page follows, it is a lower bound."""
        count = len(self.items(name))
        return f"{count:,}+ {noun}s" if self.views[name].get("next") else plural(count, noun)

    def problems(self, name: ProblemName) -> list[View]:
        """Return the labels and the `detail` of each of the cluster's problems of one kind."""
        problems = self.views.get("cluster", {}).get("problems", ())
        return [
            {**each["labels"], "detail": each["detail"]}
            for each in problems
            if each["name"] == name
        ]


def plural(count: int, one: str, several: str = "") -> str:
    """Return a number with its noun."""
    return f"{count:,} {one if count == 1 else several or f'{one}s'}"


def some(names: Iterable[str]) -> str:
    """List the first few distinct names, and count the others."""
    listed = list(dict.fromkeys(names))
    if len(listed) > _NAMES_MAX:
        listed[_NAMES_MAX:] = [f"{len(listed) - _NAMES_MAX:,} more"]
    return " and ".join(filter(None, (", ".join(listed[:-1]), *listed[-1:])))


def with_places(items: Sequence[View], name: str = "process") -> str:
    """List the processes or connections of some items, each with its environment and site."""
    return some(
        f"{item[name]} ({' at '.join(filter(None, (item['environment'], item.get('site'))))})"
        for item in items
    )
