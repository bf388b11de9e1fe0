"""Declare a built-in function by its signature."""

from collections.abc import Callable
from typing import Any, Final

from molecule.expression.custom_function import Function
from molecule.expression.evaluator.signatures import Signature

_REPEATS_MAX: Final = 1_000


def standard(name: str, signature: str, call: Callable[..., Any], **facts: Any) -> Function:
    """Return one of JSONata's functions, which reports too few arguments only when it runs."""
    most = _REPEATS_MAX if "+" in signature else len(Signature(signature).parameters)
    return Function(name, 0, most, call, signature=signature, **facts)


def added(name: str, signature: str, call: Callable[..., Any], **facts: Any) -> Function:
    """Return one of Molecule's functions, whose arguments are counted when it is compiled."""
    parsed = Signature(signature)
    return Function(
        name, parsed.required, len(parsed.parameters), call, signature=signature, **facts
    )
