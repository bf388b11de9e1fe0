"""Count the histories in which the planner asked a person."""

from collections import Counter

HISTORIES = Counter()
"""The number of histories, by whether it asked and whether all writes have keys."""


def count(*, has_asked, has_keys):
    HISTORIES[has_asked, has_keys] += 1


def summary(histories):
    asked = histories[True, True] + histories[True, False]
    keyed = histories[True, True] + histories[False, True]
    return (
        f"the planner asked a person in {_share(asked, histories.total())}, "
        f"and in {_share(histories[True, True], keyed)} where all writes have keys"
    )


def _share(part, whole):
    return f"{part} of {whole} ({part / max(whole, 1):.1%})"
