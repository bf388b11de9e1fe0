"""Trace the typed inputs of an expression to its result.

A path is followed through the types. Any other expression that can return a typed input runs a
second time, as its twin on marked inputs.

Invariant: the twin supplies only types. The value is always that of the expression itself.
"""

from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from typing import Any

from molecule.expression import tokenizer
from molecule.expression.backend import ExpressionError, Program
from molecule.expression.compiled.syntax import DOCUMENT, Path
from molecule.expression.compiled.values import SCALAR, Unsupported
from molecule.expression.engine import Engine
from molecule.expression.evaluation import bindings_for, run_bound
from molecule.expression.field_usage import field_usage
from molecule.expression.names import BOUND, Names
from molecule.expression.nothing import NOTHING
from molecule.expression.source_tree import Term, parse_completely
from molecule.expression.types.data_flow import CACHES, SANDBOX, DataFlow, without_local_names
from molecule.expression.types.markers import CURRENT, Markers
from molecule.expression.types.twin import TwinWriter
from molecule.model.document import Document, Stored
from molecule.model.types.field_types import (
    CALCULATED,
    Family,
    item_type,
    list_type,
    nest,
    parse,
    unnest,
)
from molecule.model.types.typed_values import Typed, may_hold_types, untagged, unwrapped
from molecule.model.types.value_matching import matcher

Inputs = dict[str, tuple[Any, str]]
"""The returnable parts of the document and of each variable, with their types."""


class Tracer:
    """Finds the types of one expression's results. Threads may share it."""

    def __init__(self, source: str, engine: Engine) -> None:
        self.source, self.engine = source, engine
        self.column_plan: object = None
        """Kept here for `component.batches`, which derives it from `analysis`."""
        self.is_random = False
        self.path = field_usage(source).copied
        self.field: str | None = None
        """The top-level field that is the whole expression."""
        self.origins: dict[str, frozenset[str] | None] = {}
        """The fields that a result may contain, by `DOCUMENT` or variable. None means any."""
        if self.path is not None:
            first = self.path.steps[:1]
            if self.path.root == DOCUMENT and len(self.path.steps) == 1:
                self.field = str(first[0])
            is_input = self.path.root in (DOCUMENT, *BOUND)
            self.origins = {self.path.root: frozenset(map(str, first)) or None} if is_input else {}
            return
        try:
            flow, trees = self.analysis()
        except Unsupported:
            self.origins = dict.fromkeys((DOCUMENT, SANDBOX, *BOUND))
            return
        for root, name in (origin for tree in trees.values() for origin in flow.origins(tree)):
            known = self.origins.get(root, frozenset())
            self.origins[root] = None if known is None or name is None else known | {name}
        called = {token.text for text in trees for token in tokenizer.tokenize(text)}
        self.is_random = not called.isdisjoint(("$random", "$shuffle"))

    def analysis(self) -> tuple[DataFlow, dict[str, Term]]:
        """Parse the source and its custom functions. Raises `Unsupported`."""
        used = self.engine.functions_of(self.source)
        sources = (self.source, *(one.source for one in used.values() if one.file and one.source))
        trees = {one: without_local_names(parse_completely(one), set()) for one in sources}
        return DataFlow(used), trees

    def typed(self, result: Any, document: Document, names: Names) -> tuple[Any, str]:
        """Return the expression's result for a document, and its type."""
        if not self.origins:
            return result, ""
        if self.field is not None and type(document.value) is dict:
            cell = document.value.get(self.field)
            if type(cell) in SCALAR:
                return result, document.types.get(self.field, "")
        declared = self._follow(self.path, result, document, names) if self.path else None
        if declared is not None:
            return result, declared
        inputs = self.inputs(document, names)
        if result is NOTHING or not (inputs or self.reads_typed_caches(names)):
            return result, ""
        if CACHES not in self.origins and _is_new(result, inputs):
            return result, ""
        matched = matcher(inputs.values())
        if SANDBOX in self.origins or self._twin is None:
            return result, matched("", result)
        gaps: list[str] = []

        def untraced(name: str, part: Any) -> str:
            gaps.append(name)
            return matched(name, part)

        markers = Markers(marks_empty=True)
        marked = _run(self._twin, markers, inputs, document, names)
        typed = markers.typed(result, marked, untraced)
        if not (gaps and markers.has_empty):
            return typed
        # The expression iterates over an empty list or object, which its marker does not allow.
        markers.marks_empty = False
        again = _run(self._twin, markers, inputs, document, names)
        return markers.typed(result, markers.combined(result, marked, again), matched)

    def is_uniform(self, result: dict[str, Any], document: Document, names: Names) -> bool:
        """Return whether all flat rows with this one's fields and types get the same result type.

        This holds if the expression builds a flat object without reading any value.
        """
        if self.origins.keys() != {DOCUMENT} or self._twin is None or self.is_random:
            return False
        markers, everything = Markers(marks_empty=True), dict.fromkeys(document.value, Family.TEXT)
        inputs = {DOCUMENT: (document.value, nest({**everything, **document.types}))}
        marked = _run(self._twin, markers, inputs, document, names)
        is_flat = type(marked) is dict and set(map(type, marked.values())) <= SCALAR
        return is_flat and not markers.was_read and list(marked) == list(result)

    def reads_typed_caches(self, names: Names) -> bool:
        """Return whether the result may come from a cache that holds any typed value."""
        caches = names.shared.caches.values() if CACHES in self.origins and names.shared else ()
        return any(cache and cache.log.has_types for cache in caches)

    def inputs(self, document: Document, names: Names) -> Inputs:
        """Return the inputs that have any type and may reach the result."""
        inputs = {}
        for root in self.origins:
            if root not in (CACHES, SANDBOX):
                value, declared = self._returnable(root, document, names)
                if declared or may_hold_types(value):
                    inputs[root] = (value, declared)
        return inputs

    def _returnable(self, root: str, document: Document, names: Names) -> tuple[Any, str]:
        value, declared = _input(root, document, names)
        if not isinstance(value, dict):
            return value, declared
        if (fields := self.origins[root]) is None:
            return unwrapped(value, declared)
        types = unnest(declared)
        value = {name: value[name] for name in fields if name in value}
        return value, nest({name: types[name] for name in value if name in types})

    def _follow(self, path: Path, result: Any, document: Document, names: Names) -> str | None:
        """Return the type of a path's result, or None if only the twin can find it."""
        value, declared = _input(path.root, document, names)
        is_collected = False
        for step in path.steps:
            if isinstance(step, str):
                is_collected |= isinstance(value, list)
                declared = unnest(declared).get(step, "")
                if not is_collected:
                    value = value.get(step) if isinstance(value, dict) else None
            elif is_collected:
                return None
            elif isinstance(value, list):
                declared = item_type(declared)
                value = value[step] if -len(value) <= step < len(value) else None
            if isinstance(value, Typed) and not is_collected:
                declared = value.declared
        if type(value) is bytes:
            declared = untagged(value, declared)[1]
        elif isinstance(value, dict | list) and may_hold_types(value.copy()):
            return None
        if is_collected and declared and not unnest(declared):
            is_scalar = parse(declared).family not in (Family.UNKNOWN, Family.JSON)
            if not is_scalar and declared != CALCULATED:
                return None
            return list_type(declared) if type(result) is list else declared
        return declared

    @cached_property
    def _twin(self) -> Program | None:
        with suppress(Unsupported, ExpressionError):
            flow, trees = self.analysis()
            writer = TwinWriter(flow)
            twins = {source: writer.rewrite(source, tree) for source, tree in trees.items()}
            used = [
                replace(one, source=twins.get(one.source, "")) if one.file else one
                for one in self.engine.functions_of(self.source).values()
            ]
            return self.engine.compile_twin(
                twins[self.source], [*used, *writer.functions("".join(twins.values()))]
            )
        return None


def _is_new(result: Any, inputs: Inputs) -> bool:
    """Return whether a string is certainly not a copy, because flat inputs have no equal value."""
    return type(result) is str and all(
        type(value) is dict
        and set(map(type, value.values())) <= SCALAR
        and result not in value.values()
        for value, _ in inputs.values()
    )


def _input(root: str, document: Document, names: Names) -> tuple[Any, str]:
    if root == DOCUMENT:
        return document.value, document.declared
    value = names.typed(root, document.properties)
    return value, value.declared if isinstance(value, Typed) else ""


def _run(twin: Program, markers: Markers, inputs: Inputs, document: Document, names: Names) -> Any:
    """Return the twin's result, or `NOTHING` if it fails."""
    values = {DOCUMENT: document.value, **bindings_for(twin, document.properties, names)}
    if isinstance(document.value, Stored):
        values[DOCUMENT] = None  # The expression does not read it.
    for root in values.keys() & inputs.keys():
        marked = markers.mark(*inputs[root])
        values[root] = {**values[root], **marked} if type(marked) is dict else marked
    token = CURRENT.set(markers)
    try:
        return run_bound(twin, values.pop(DOCUMENT), values, names)
    except ExpressionError:
        return NOTHING
    finally:
        CURRENT.reset(token)
