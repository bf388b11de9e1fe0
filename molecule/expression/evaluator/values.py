"""The values that expressions work with, and their kinds.

They are JSON values, `NOTHING` and functions. A value with a declared type is an instance of a
subclass that names the type, so a copy keeps its type wherever it goes, and a computed value has
none. Decimals, dates, times and bytes are such strings and numbers.
"""

from abc import abstractmethod
from collections.abc import Callable
from functools import lru_cache
from types import NoneType
from typing import Any, ClassVar, Final

from molecule.expression.nothing import NOTHING, Nothing
from molecule.model.types.exact_number import SAFE_INTEGER_MAX, ExactNumber, SpelledFloat
from molecule.model.types.field_types import is_decimal
from molecule.model.types.quantities import MONEY, is_quantity

TEXT: Final = "s"
NUMBER: Final = "n"
DIGITS: Final = "d"
"""A number that is held as a string, which text functions accept too."""
BOOLEAN: Final = "b"
EMPTY: Final = "m"
LIST: Final = "a"
OBJECT: Final = "o"
FUNCTION: Final = "f"
NUMERIC: Final = (NUMBER, DIGITS)

PLAIN_SCALARS: Final = frozenset(
    {str, int, float, bool, NoneType, Nothing, ExactNumber, SpelledFloat}
)


class Tagged:
    """A single value with a declared type. Create one with `tagger`."""

    __slots__ = ()
    declared: ClassVar[str]
    is_decimal: ClassVar[bool]
    quantity_type: ClassVar[str]
    """The type of an amount of money or an interval, even if results do not have it."""
    base: ClassVar[type]
    plain: ClassVar[Callable[[Any], Any]]


class _Constant:
    """Stands for null, true or false, which cannot have a subclass."""

    __slots__ = ("value",)

    def __init__(self, value: bool | None) -> None:  # noqa: FBT001
        self.value = value

    def __bool__(self) -> bool:
        return bool(self.value)


class TaggedObject(dict[str, Any]):
    """An object of an input, with its type and, unless that has tags, the input itself."""

    __slots__ = ("declared", "original")
    declared: str
    original: Any


class TaggedList(list[Any]):
    """A list of an input, like `TaggedObject`."""

    __slots__ = ("declared", "original")
    declared: str
    original: Any


class Sequence(list[Any]):
    """The values that a path has selected. A single one stands for itself."""

    __slots__ = ()


class KeptList(list[Any]):
    """A list that a step `[...]` of a path has built, and that no path flattens."""

    __slots__ = ()


class Procedure:
    """The base of the functions that an expression can hold as values."""

    __slots__ = ()
    arity: int
    """The number of arguments that a function such as `$map` passes."""

    @abstractmethod
    def call(self, context: Any, arguments: tuple[Any, ...]) -> Any:
        """Return the result, which may be a call that is still to be made."""


_KINDS_BY_BASE: Final = (
    (ExactNumber, DIGITS),
    (str, TEXT),
    (bool, BOOLEAN),
    (NoneType | Nothing, EMPTY),
    (list, LIST),
    (dict, OBJECT),
    (Procedure, FUNCTION),
)


class _Kinds(dict[type, str]):
    def __missing__(self, class_: type) -> str:
        base = class_.base if issubclass(class_, Tagged) else class_
        kind = next((kind for one, kind in _KINDS_BY_BASE if issubclass(base, one)), NUMBER)
        if kind == TEXT and issubclass(class_, Tagged) and class_.is_decimal:
            kind = DIGITS
        self[class_] = kind
        return kind


KINDS: Final = _Kinds()
"""The kind of the values of each class."""


@lru_cache(maxsize=4096)
def tagger(base: Any, declared: str, *, hides_type: bool = False) -> Callable[[Any], Any]:
    """Return the function that gives plain values of this class a type.

    With `hides_type`, they only act as values of that type, and results do not have it.
    """
    is_constant = base in (bool, NoneType)
    facts = {
        "__slots__": (),
        "declared": "" if hides_type else declared,
        "is_decimal": is_decimal(declared) or declared == MONEY,
        "quantity_type": declared if base is str and is_quantity(declared) else "",
        "base": base,
        "plain": staticmethod(_value_of if is_constant else _copier(base, base)),
    }
    return _copier(base, type("Tagged", (Tagged, _Constant if is_constant else base), facts))


def _value_of(constant: _Constant) -> bool | None:
    return constant.value


def _copier(base: type, class_: type) -> Callable[[Any], Any]:
    return (lambda number: class_(number.digits)) if base is SpelledFloat else class_


def with_type(value: Any, declared: str) -> Any:
    """Return a plain single value with a type."""
    base: type = type(value)
    return value if value is NOTHING else tagger(base, declared)(value)


def untagged(value: Any) -> Any:
    """Return a single value without its type, and any other value as it is."""
    return type(value).plain(value) if isinstance(value, Tagged) else value


def long_id_as_text(value: Any) -> Any:
    """Return the digits of an integer beyond 2^53, for a place that requires a string."""
    return (
        int.__repr__(value) if isinstance(value, int) and abs(value) > SAFE_INTEGER_MAX else value
    )


def is_empty(value: Any) -> bool:
    """Return whether a value is null or missing."""
    return KINDS[type(value)] is EMPTY


def empty_of(*values: Any) -> Any:
    """Return what an operation gives for these operands, one of which is empty."""
    return NOTHING if any(value is NOTHING for value in values) else None


def items_of(value: Any) -> list[Any]:
    """Return a list as it is, no items for a missing value, and any other value as one item."""
    if isinstance(value, list):
        return value
    return [] if value is NOTHING else [value]


def list_of(value: Any) -> list[Any]:
    """Like `items_of`, but null has no items either."""
    return [] if KINDS[type(value)] is EMPTY else items_of(value)


def collapsed(items: list[Any]) -> Any:
    """Return nothing, the only item, or the items as a `Sequence`."""
    if len(items) > 1:
        return items if type(items) is Sequence else Sequence(items)
    return items[0] if items else NOTHING
