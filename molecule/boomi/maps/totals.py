"""Translate the map functions that read more than one record: sums, counts and counters."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi import function_files, properties
from molecule.boomi.maps import library
from molecule.boomi.maps.expression_text import HINT, inline, is_constant, substitute, variables
from molecule.boomi.maps.sources import Scope, Source
from molecule.boomi.profile_model import size
from molecule.boomi.translation import Step, UntranslatableError, child
from molecule.boomi.values import Values

KINDS: Final = frozenset({"Sum", "Sum2", "Count", "LineItemIncrement", "SequentialValue"})


@dataclass(frozen=True, slots=True)
class _Counter:
    amount: str = "1"
    reset: str = '""'
    sequence: str = ""
    """The persisted variable that the counter continues."""


class Totals:
    """The totals of one map, which are computed once for each document, in `bindings`.

    A counter advances once for each row that is written. Its expression is therefore a stand-in
    until `resolve` receives the loops of that row.
    """

    def __init__(self, source: Source, values: Values, elements: Sequence[str]) -> None:
        """`elements` has an expression for each source element that the map reads."""
        self._source, self._values, self._elements = source, values, elements
        self._counters: dict[str, _Counter] = {}
        self._sequences: dict[str, Scope] = {}
        self.bindings: dict[str, str] = {}
        self.steps: list[Step] = []
        """The steps that reserve sequential values."""

    def translate(self, function: Element, arguments: Sequence[str], first: str) -> str:
        """Return a function's result. `first` is its first input, before it became a string."""
        if self.has_counter(" ".join(arguments)):
            raise UntranslatableError("a counter feeds another total", HINT)
        reset = arguments[1] if len(arguments) > 1 else '""'
        match function.get("type"):
            case "Sum2":
                return self._aggregate(arguments[0], reset, first)
            case "Count":
                # Another mapped field of the record makes it count without the counted field.
                # A null counts too, and `$type` has a result for it.
                loops = self._source.loops(first)
                others = (self._source.loops(item) for item in self._elements if item != first)
                amount = "1" if loops in others else f"$type({first}) ? 1 : 0"
                return self._aggregate(amount, reset, first)
            case "Sum":
                return self._counter(_Counter(arguments[0]), arguments)
            case "LineItemIncrement":
                return self._counter(_Counter(reset=reset), arguments)
        return self._sequential(child(function, "Configuration/SequentialValue"), arguments)

    def has_counter(self, expression: str) -> bool:
        return bool(self._counters) and not self._counters.keys().isdisjoint(variables(expression))

    def has_aggregate(self, expression: str) -> bool:
        return bool(self.bindings) and not self.bindings.keys().isdisjoint(variables(expression))

    def bind(self, expression: str) -> str:
        """Return a variable that holds a value for the whole document."""
        for name, bound in self.bindings.items():
            if bound == expression:
                return name
        name = f"$totals{len(self.bindings) + 1}"
        self.bindings[name] = expression
        return name

    def resolve(self, expression: str, scope: Scope) -> str:
        """Replace the counters in the expression for a row that is written inside `scope`."""
        if not self.has_counter(expression):
            return expression
        used = [name for name in self._counters if name in variables(expression)]
        return substitute(expression, {name: self._count(name, scope) for name in used})

    def _aggregate(self, amount: str, reset: str, first: str) -> str:
        if is_constant(reset):
            amounts = self._source.each(self._source.scope(first), amount)
            return self.bind(f"$running_total([{amounts}])[-1]")
        entry = f'{{"key": {reset}, "amount": {amount}}}'
        entries = self._source.each(self._source.scope(f"{first} & {reset}"), entry)
        totals = self.bind(library.call(self._values.translation, "totals_by_key", f"[{entries}]"))
        return f"$lookup({totals}, {reset})"

    def _counter(self, counter: _Counter, arguments: Sequence[str]) -> str:
        name = f"$counter{len(self._counters) + 1}"
        self._counters[name] = counter
        if self._source.is_read_by(inputs := " & ".join(arguments)):
            self._source.declare(name, inputs)
        return name

    def _sequential(self, options: Element, arguments: Sequence[str]) -> str:
        key, values = options.get("keyname", ""), self._values
        name = f"sequence_{key}" if key.isascii() and key.isidentifier() else ""
        name = name or f"sequence_{key.encode().hex()}"
        options.get("batchSize")  # Larger batches only leave gaps.
        properties.persist_variable(values.translation, values.process_name, name)
        values.review(
            f"the counter {key} starts at 1 and belongs to this process, not to the whole runtime",
            f"set `initial` of the variable {name} to Boomi's last value",
        )
        value = self._counter(_Counter(sequence=name), arguments)
        if width := size(options, "keyfixtolength"):
            padded = f'$pad({value}, -{width}, "0")'
            return function_files.call(values.translation, "keep_right", padded, width)
        return value

    def _count(self, name: str, scope: Scope) -> str:
        counter = self._counters[name]
        if counter.amount == "1" and is_constant(counter.reset) and len(scope) <= 1:
            value = f"({next(iter(scope)).position} + 1)" if scope else "1"
        elif is_constant(counter.reset) and len(scope) == 1:
            amounts = f"[{self._source.each(scope, counter.amount)}]"
            totals = library.call(self._values.translation, "totals_by_index", amounts)
            value = f"$lookup({self.bind(totals)}, $string({next(iter(scope)).position}))"
        else:
            at = f"$string([{', '.join(loop.position for loop in scope)}])"
            entry = f'{{"at": {at}, "key": {counter.reset}, "amount": {counter.amount}}}'
            entries = f"[{self._source.each(scope, entry)}]"
            totals = library.call(self._values.translation, "totals_by_position", entries)
            value = f"$lookup({self.bind(totals)}, {at})"
        if not counter.sequence:
            return value
        start = f"{counter.sequence}_before_{name[1:]}"
        if name not in self._sequences:
            rows = inline(f"$count({self._source.each(scope, '1')})") if scope else "1"
            reserve = {
                start: f"$or_default($variables.{counter.sequence}, 0)",
                counter.sequence: f"$add($variables.{start}, {rows})",
            }
            self.steps.append({"type": "variable.set", "set": reserve})
        if self._sequences.setdefault(name, scope) != scope:
            raise UntranslatableError("one sequential value fills different lists", HINT)
        return f"$add($variables.{start}, {value})"
