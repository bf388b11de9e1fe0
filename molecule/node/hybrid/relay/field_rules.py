"""Copy the listed fields of a JSON view, according to what a site shares.

Invariant: a value is copied only by the rule of its own field, and only if it has the type that the
rule expects. A field that is added to a view therefore stays at the site until it is listed.
"""

import hmac
import re
from collections.abc import Callable, Collection, Container, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.model.runtime import failure_codes, reason_codes
from molecule.model.settings.hybrid_settings import Shared

ALIAS_PREFIX: Final = "withheld-"
_ALIAS_DIGITS: Final = 16
_ERROR_CODE: Final = re.compile(r"[\w.-]{0,64}", re.ASCII)
_POSITIONAL_ID: Final = re.compile(r"(\d{1,7}([.~]\d{1,7})*)?", re.ASCII)
_EFFECT_COUNT: Final = re.compile(r"\d+ effects? (in doubt|to be verified)")
_REASON_CODES: Final = frozenset(
    {
        *reason_codes.EXPLANATIONS,
        *failure_codes.EXPLANATIONS,
        *("", "no_leader", "no_node", "others_first", "maintenance", "gate", "let_go"),
        *("stopped", "known", "doubt_over"),
    }
)


@dataclass(slots=True)
class Disclosure:
    """The site's policy while it filters one response, and what it has withheld so far."""

    site: str
    shared: Collection[Shared]
    alias_key: bytes
    """A secret of the site, so that the hub cannot test guesses against an alias."""
    declared_queues: Container[str] = ()
    withheld: set[Shared] = field(default_factory=set)

    def allows(self, *kinds: Shared) -> bool:
        """Return whether all of these kinds are shared, and note those that are not."""
        missing = [kind for kind in kinds if kind not in self.shared]
        self.withheld.update(missing)
        return not missing

    def alias(self, key: str) -> str:
        """Return a stable name for a key that reveals nothing about it."""
        digest = hmac.new(self.alias_key, key.encode(), "sha256").hexdigest()
        return f"{ALIAS_PREFIX}{digest[:_ALIAS_DIGITS]}"


Rule = Callable[[Any, Disclosure], Any]
"""A function that returns the form of a value that the hub may see."""


def placeholder(*kinds: Shared) -> str:
    """Return the string that replaces a withheld string."""
    return f"[withheld by the site: {', '.join(kinds)}]"


def name(value: Any, _disclosure: Disclosure) -> str:
    """Copy a string that is metadata: an ID, a name, a state, or text built only from those."""
    return value if isinstance(value, str) else ""


def number(value: Any, _disclosure: Disclosure) -> float:
    """Copy a count, a time or a flag."""
    return value if isinstance(value, int | float) else 0


def blank(_value: Any, _disclosure: Disclosure) -> str:
    """Replace a string that the response must contain, but that is never shared."""
    return ""


def text(*kinds: Shared, unless: Callable[[str], object] = "".__eq__) -> Rule:
    """Return the rule for a string that needs opt-ins, unless a predicate proves it is metadata."""

    def rule(value: Any, disclosure: Disclosure) -> str:
        string = name(value, disclosure)
        return string if unless(string) or disclosure.allows(*kinds) else placeholder(*kinds)

    return rule


def aliased_key(value: Any, disclosure: Disclosure) -> str:
    """Copy an ID that may contain a business key, or else replace it with its alias."""
    key = name(value, disclosure)
    return key if not key or disclosure.allows("business_keys") else disclosure.alias(key)


def document_id(value: Any, disclosure: Disclosure) -> str:
    """Copy a document ID that is only a position. Other IDs may be derived from content."""
    key = name(value, disclosure)
    return key if _POSITIONAL_ID.fullmatch(key) else aliased_key(key, disclosure)


def queue_name(value: Any, disclosure: Disclosure) -> str:
    """Copy the name of a queue that a process declares. Other names come from documents."""
    queue = name(value, disclosure)
    return queue if queue in disclosure.declared_queues else aliased_key(queue, disclosure)


def content(value: Any, disclosure: Disclosure) -> Any:
    """Copy a payload of any type."""
    return value if disclosure.allows("payloads") else None


def only_with(kind: Shared, rule: Rule, otherwise: Callable[[], object]) -> Rule:
    """Return the rule for a list or an object that is empty without an opt-in."""
    return lambda value, disclosure: (
        rule(value, disclosure) if disclosure.allows(kind) else otherwise()
    )


def list_of(rule: Rule) -> Rule:
    """Return the rule for a list."""
    return lambda value, disclosure: (
        [rule(item, disclosure) for item in value] if isinstance(value, list) else []
    )


def map_of(rule: Rule) -> Rule:
    """Return the rule for an object whose keys are metadata."""
    return lambda value, disclosure: (
        {key: rule(item, disclosure) for key, item in value.items()}
        if isinstance(value, Mapping)
        else {}
    )


def record(names: str = "", numbers: str = "", **others: Rule) -> Rule:
    """Return the rule for an object. `names` and `numbers` list fields, separated by spaces."""
    rules = dict.fromkeys(names.split(), name) | dict.fromkeys(numbers.split(), number) | others

    def rule(value: Any, disclosure: Disclosure) -> dict[str, Any]:
        if not isinstance(value, Mapping):
            return {}
        return {
            key: None if item is None else rules[key](item, disclosure)
            for key, item in value.items()
            if key in rules
        }

    return rule


def page(item: Rule, numbers: str = "", **others: Rule) -> Rule:
    """Return the rule for one page of a list, whose cursor consists of metadata."""
    return record("next", numbers, items=list_of(item), **others)


NAMES: Final = list_of(name)
KEY: Final = text("business_keys")
ERROR: Final = text("error_messages")
NOTE: Final = text("logs")
"""The output of `log` steps, and the reasons and comments that operators type."""
ERROR_CODE: Final = text("error_messages", unless=_ERROR_CODE.fullmatch)
REASON: Final = text(
    "logs", unless=lambda reason: reason in _REASON_CODES or _EFFECT_COUNT.fullmatch(reason)
)
"""A field that holds either a reason code or an operator's own words."""
DOCUMENTS: Final = only_with("payloads", list_of(content), list)
