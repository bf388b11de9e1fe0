"""Functions as values: lambdas, library functions, partial applications and chains."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final, NamedTuple, override

from molecule.expression.custom_function import Function, function_error, preview
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.budget import current
from molecule.expression.evaluator.inputs import imported
from molecule.expression.evaluator.results import exported, plain
from molecule.expression.evaluator.signatures import Signature
from molecule.expression.evaluator.values import Procedure, is_empty, with_type
from molecule.expression.nothing import NOTHING
from molecule.expression.script_function import ScriptCall
from molecule.model.types.value_matching import matcher

OPEN: Final = object()
"""The `?` of a partial application."""
_PENDING: Final = with_type(None, "pending")
"""The result of a script whose call has only been noted. Other operations see it as empty."""
_PLANS_MAX: Final = 1024


class TailCall(NamedTuple):
    """A call that ends a lambda. Its caller makes it, so that a loop needs no depth."""

    function: Any
    context: Any
    arguments: tuple[Any, ...]


def call(function: Any, context: Any, arguments: tuple[Any, ...]) -> Any:
    """Call a function within the limits."""
    run = current()
    run.depth += 1
    if run.depth > run.limits.expression_depth_max:
        raise run.too_deep()
    while True:
        run.spend(1)
        if not isinstance(function, Procedure):
            message = f"only a function can be called, but got {preview(function)}"
            raise ExpressionError(message, code="T1006")
        result = function.call(context, arguments)
        if type(result) is not TailCall:
            run.depth -= 1
            return result
        function, context, arguments = result


def apply(function: Procedure, *arguments: Any) -> Any:
    """Call a function with as many of these arguments as it takes."""
    return call(function, NOTHING, arguments[: max(function.arity, 1)])


def chain(value: Any, function: Any) -> Any:
    """Apply `~>`, which composes two functions."""
    if isinstance(value, Procedure) and isinstance(function, Procedure):
        return Lambda(lambda first=NOTHING, *_: chain_call(function, chain_call(value, first)), 1)
    return chain_call(function, value)


def chain_call(function: Any, value: Any) -> Any:
    """Call a function with one argument."""
    return call(function, NOTHING, (value,))


def partially(function: Any, *arguments: Any) -> Lambda:
    """Return a function of the arguments that are `OPEN`."""

    def complete(*given: Any) -> TailCall:
        rest = iter(given)
        filled = tuple(next(rest, NOTHING) if one is OPEN else one for one in arguments)
        return TailCall(function, NOTHING, filled)

    if not isinstance(function, Procedure):
        call(function, NOTHING, ())  # This raises the error.
    return Lambda(complete, sum(one is OPEN for one in arguments))


class Lambda(Procedure):
    """A function that an expression defines. `body` takes any number of arguments."""

    __slots__ = ("_body", "_signature", "arity")

    def __init__(
        self, body: Callable[..., Any], arity: int, signature: Signature | None = None
    ) -> None:
        self._body, self.arity, self._signature = body, arity, signature

    @override
    def call(self, context: Any, arguments: tuple[Any, ...]) -> Any:
        if self._signature is not None:
            arguments = self._signature.for_lambda(context, arguments)
        return self._body(*arguments)


class Native(dict[tuple[type, ...], Callable[..., Any]]):
    """A function in Python. For the classes of its arguments, it has what to call with them."""

    def __init__(self, function: Function) -> None:
        self.function, self.name = function, f"${function.name}"
        self.signature = Signature(function.signature) if function.signature else None
        self.value = _NativeValue(self)
        self.unsettled: Native | None = None
        if function.operation is not None:
            self.unsettled = Native(replace(function, call=function.operation, operation=None))

    def __bool__(self) -> bool:
        return True

    def __missing__(self, classes: tuple[type, ...]) -> Callable[..., Any]:
        if self.signature is None or self.function.call is None:
            return self._with_json
        if len(self) > _PLANS_MAX:
            self.clear()
        plan = self[classes] = self.signature.plan(self.name, self.function.call, classes)
        return plan

    def in_context(self, context: Any, *arguments: Any) -> Any:
        """Call the function where it may take the context as its first argument."""
        if self.signature is None or self.function.call is None:
            return self._with_json(*arguments)
        if len(arguments) < len(self.signature.parameters) and self.signature.takes_context:
            return self.signature.call(self.name, self.function.call, context, arguments)
        return self[tuple(map(type, arguments))](*arguments)

    def _with_json(self, *arguments: Any) -> Any:
        """Call a function that has no signature, and so takes and returns JSON values."""
        function = self.function
        if function.call is None or not (
            function.arguments_min <= len(arguments) <= function.arguments_max
        ):
            raise function_error(f"{self.name}: {function.arity_text}, got {len(arguments)}")
        if isinstance(function.call, ScriptCall):
            return _script_result(function.call, arguments)
        result = function.call(*[None if is_empty(one) else plain(one) for one in arguments])
        return NOTHING if result is None else imported(result)


def _script_result(script: ScriptCall, arguments: tuple[Any, ...]) -> Any:
    run = current()
    if any(one is _PENDING for one in arguments):
        return _PENDING
    pairs = [(None, "") if is_empty(one) else exported(one) for one in arguments]
    values = [value for value, _ in pairs]
    if run.script_calls is not None:
        run.script_calls.setdefault(script, []).append(values)
        return _PENDING
    result = script(values, run.names.now_ms, run.names.seed)
    if result is None:
        return NOTHING
    typed = [pair for pair in pairs if pair[1]]
    return imported(result, matcher(typed)("", result) if typed else "")


class _NativeValue(Procedure):
    __slots__ = ("_native", "arity")

    def __init__(self, native: Native) -> None:
        self._native = native
        signature = native.signature
        self.arity = signature.required if signature else native.function.arguments_min

    @override
    def call(self, context: Any, arguments: tuple[Any, ...]) -> Any:
        return self._native.in_context(context, *arguments)
