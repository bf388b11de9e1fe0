"""An expression that is compiled to Python when it first runs, for a document or for a batch."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import repeat
from types import TracebackType
from typing import Any, Final, NamedTuple

from molecule.data.rows.columns import Column
from molecule.expression import source_tree
from molecule.expression.columns import Columns
from molecule.expression.custom_function import Function
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator import inputs, python_code
from molecule.expression.evaluator.budget import Run
from molecule.expression.evaluator.code_writer import Site
from molecule.expression.evaluator.generator import Generator
from molecule.expression.evaluator.inputs import COMPUTED, DOCUMENT, Input
from molecule.expression.evaluator.library import Dialect, Library
from molecule.expression.evaluator.results import exported, exported_column
from molecule.expression.evaluator.values import PLAIN_SCALARS
from molecule.expression.names import PER_DOCUMENT, Names
from molecule.expression.nothing import NOTHING
from molecule.expression.script_function import ScriptCall
from molecule.expression.source_tree import Form, Term
from molecule.expression.state.cache_function import CACHED, CACHES
from molecule.model.errors import StepError
from molecule.model.types.field_types import FieldTypes, nest, value_type

_ROWS_PER_RUN: Final = 512
"""So many rows share the limits of one evaluation. Only if they exceed them, each has its own."""
_ARROW_ROWS_MIN: Final = 8_192
_ROWS_AHEAD: Final = 64
_RANDOM: Final = frozenset({"random", "shuffle"})


class Code(NamedTuple):
    """The Python function of an expression, which takes these inputs."""

    function: Callable[..., Any]
    inputs: tuple[Input, ...]
    sites: Mapping[int, Site]
    """The place in the source for which each line was written."""


class Results(NamedTuple):
    """The value for each row, the type of each or of all, and the errors by the row's index."""

    values: list[Any]
    types: list[str] | str
    errors: dict[int, ExpressionError | StepError]


class Program:
    """An expression and what it reads. Threads may share it: a race only repeats a compilation.

    `names` has the built-in variables that it reads. `fields` maps such a variable to the fields
    that are read from it, and omits one that may be needed in full.
    """

    def __init__(
        self, source: str, tree: Term, generator: Generator, dialect: Dialect | None = None
    ) -> None:
        self.source, self.dialect = source, dialect
        self.library: Library = generator.library
        self.limits = self.library.limits
        self.span = (tree.form, tree.position, tree.end)
        self.used: Mapping[str, Function] = generator.used
        roots = {one.root for one in generator.inputs}
        self.is_constant = DOCUMENT not in roots
        self.names = tuple(sorted(roots - {DOCUMENT})) + (CACHES,) * (CACHED in self.used.values())
        read = {root: [one for one in generator.inputs if one.root == root] for root in roots}
        self.fields: Mapping[str, frozenset[str]] = {
            root: frozenset(one.fields[0] for one in each)
            for root, each in read.items()
            if root != DOCUMENT and all(one.fields for one in each)
        }
        is_copy = generator.module.main.body == "i0" and dialect is None
        self.copied: Input | None = next(iter(generator.inputs)) if is_copy else None
        """The input that is the whole expression."""
        self.is_random = not _RANDOM.isdisjoint(self.used)
        self.calls_scripts = any(isinstance(one.call, ScriptCall) for one in self.used.values())
        self._codes: dict[Any, Code] = {}

    @classmethod
    def of(
        cls, source: str, tree: Term, library: Library, dialect: Dialect | None = None
    ) -> Program:
        """Return the program for a valid tree, which may be a part of the source's."""
        generator = Generator(library, keeps_types=True, dialect=dialect)
        generator.write(tree)
        return cls(source, tree, generator, dialect)

    @cached_property
    def tree(self) -> Term:
        """The tree. It is parsed again when it first runs, because most expressions never do."""
        terms = source_tree.walk(source_tree.parse_completely(self.source))
        return next(one for one in terms if (one.form, one.position, one.end) == self.span)

    def code(self, *, keeps_types: bool, computed: Mapping[Term, str] | None = None) -> Code:
        """Return the function, in which the `computed` terms are inputs."""
        key = (keeps_types, *computed) if computed else keeps_types
        if (code := self._codes.get(key)) is None:
            generator = Generator(
                self.library, keeps_types=keeps_types, dialect=self.dialect, computed=computed
            )
            try:
                generator.write(self.tree)
                function, lines = python_code.compiled(generator.module, self.library.name)
            except SyntaxError, RecursionError, MemoryError:
                raise source_tree.too_deep() from None
            sites = {line: generator.sites[number] for line, number in lines.items()}
            code = self._codes[key] = Code(function, tuple(generator.inputs), sites)
        return code

    def run(
        self,
        value: Any,
        types: FieldTypes,
        properties: Mapping[str, Any],
        run: Run,
        *,
        keeps_types: bool,
    ) -> tuple[Any, str]:
        """Return the result and its type, inside `run`. Raises `ExpressionError`."""
        code = self._codes.get(keeps_types) or self.code(keeps_types=keeps_types)
        try:
            arguments = [
                inputs.of_document(value, types, one)
                if one.root is DOCUMENT
                else inputs.of_variable(run.names, properties, one)
                for one in code.inputs
            ]
            if self.dialect is not None:
                arguments = list(map(self.dialect.prepare, arguments))
            result = exported(code.function(*arguments), keeps_types=keeps_types)
        except (ExpressionError, RecursionError) as error:
            raise _located(error, code, run) from None
        if result[0] is NOTHING and self.copied and not self.is_constant:
            return NOTHING, inputs.located(None, nest(types), self.copied.fields)[1]
        return result

    def copy(
        self,
        wanted: Input,
        value: Any,
        types: FieldTypes,
        properties: Mapping[str, Any],
        names: Names,
    ) -> tuple[Any, str] | None:
        """Return the result of a program that only copies a single value, without running code."""
        if wanted.root is not DOCUMENT:
            value, declared = inputs.variable(names, properties, wanted), ""
            value, declared, rest = inputs.located(value, declared, wanted.fields)
        elif type(value) is dict and wanted.fields:
            name = wanted.fields[0]
            value, declared, rest = value.get(name, NOTHING), types.get(name, ""), wanted.fields[1:]
            if rest:
                value, declared, rest = inputs.located(value, declared, rest)
        else:
            value, declared, rest = inputs.located(value, value_type(value, types), wanted.fields)
        return (value, declared) if not rest and type(value) in PLAIN_SCALARS else None

    def run_in_arrow(self, rows: Columns) -> Column | None:
        """Return the results as an Arrow column, if all can be computed without Python values."""
        is_row = self.copied is not None and self.copied[:2] == (DOCUMENT, ())
        columns = rows.columns or {}
        has_arrow = any(one.is_arrow for one in columns.values())
        if not (has_arrow or (is_row and columns and len(rows) >= _ARROW_ROWS_MIN)):
            return None
        if self.dialect is not None or any(one.file for one in self.used.values()):
            return None
        from molecule.expression.evaluator import arrow_paths, arrow_strings

        if is_row:
            return arrow_paths.whole_rows(columns)
        if self.span[0] is not Form.CALL:
            return None
        return arrow_strings.evaluate(self.tree, columns, self.limits.expression_digits_max)

    def run_over(
        self, rows: Columns, properties: Mapping[str, Any], names: Names, *, keeps_types: bool
    ) -> Results:
        """Return the result for each row. Raises only an error that is not that of one row."""
        terms, computed = self._precomputed(rows)
        code = self.code(keeps_types=keeps_types, computed=terms)
        has_own = rows.own is not None and not PER_DOCUMENT.isdisjoint(self.names)
        count = len(rows) if has_own or not self.is_constant else min(len(rows), 1)
        with Run(self.limits, names) as run:
            try:
                columns: list[inputs.Cells] = [
                    computed[one.fields[0]]
                    if one.root is COMPUTED
                    else inputs.column(rows, properties, names, one, count)
                    for one in code.inputs
                ]
            except RecursionError:
                raise run.too_deep() from None
        if self.dialect is not None:
            columns = [list(map(self.dialect.prepare, column)) for column in columns]
        results = self._over(code, columns, count, names, keeps_types)
        copied = self.copied if keeps_types and not self.is_constant else None
        if copied and copied.fields and any(one is NOTHING for one in results.values):
            own = inputs.column_types(rows, copied.fields)
            found = repeat(results.types) if isinstance(results.types, str) else results.types
            cells = zip(results.values, own, found, strict=False)
            each = [declared if value is NOTHING else known for value, declared, known in cells]
            return results._replace(types=each)
        if count == len(rows):
            return results
        (value,), types, errors = results
        failed = dict.fromkeys(range(len(rows)), errors[0]) if errors else {}
        return Results([value] * len(rows), types if isinstance(types, str) else types[0], failed)

    def _over(
        self,
        code: Code,
        columns: list[inputs.Cells],
        count: int,
        names: Names,
        keeps_types: bool,  # noqa: FBT001
    ) -> Results:
        values: list[Any] = []
        types: list[tuple[list[str] | str, int]] = []
        errors: dict[int, ExpressionError | StepError] = {}

        def add(start: int, stop: int) -> None:
            parts = [column[start:stop] for column in columns]
            with Run(self.limits, names) as run:
                try:
                    results = list(map(code.function, *parts)) if parts else [code.function()]
                    exported_values, declared = exported_column(results, keeps_types=keeps_types)
                except (ExpressionError, StepError, RecursionError) as error:
                    if stop - start > 1:
                        exported_values, declared = [], ""
                    else:
                        exported_values, declared = [NOTHING], ""
                        errors[start] = (
                            error if isinstance(error, StepError) else _located(error, code, run)
                        )
            values.extend(exported_values)
            if exported_values:
                types.append((declared, stop - start))
                return
            # A few bad rows among many cost little if the range is narrowed in steps.
            size = max((stop - start) // 16, 1)
            for at in range(start, stop, size):
                add(at, min(at + size, stop))

        size = 1 if self.is_random else _ROWS_AHEAD if self.calls_scripts else _ROWS_PER_RUN
        for start in range(0, count, size):
            if self.calls_scripts:
                rows = list(zip(*(column[start : start + size] for column in columns), strict=True))
                self._send_ahead(code, rows, names)
            add(start, min(start + size, count))
        return Results(values, _joined(types), errors)

    def run_scripts_ahead(
        self, documents: Sequence[tuple[Any, FieldTypes, Mapping[str, Any], Names]]
    ) -> None:
        """Send the sandbox all at once the calls that evaluating these documents will make."""
        code, rows = self.code(keeps_types=False), []
        for value, types, properties, names in documents:
            with suppress(ExpressionError, StepError, RecursionError), Run(self.limits, names):
                rows.append([
                    inputs.of_document(value, types, one)
                    if one.root is DOCUMENT
                    else inputs.of_variable(names, properties, one)
                    for one in code.inputs
                ])  # fmt: skip
        if rows:
            self._send_ahead(code, rows, documents[0][3])

    def _send_ahead(self, code: Code, rows: Sequence[Sequence[Any]], names: Names) -> None:
        calls: dict[ScriptCall, list[Any]] = {}
        for arguments in rows:
            with (
                suppress(ExpressionError, StepError, RecursionError),
                Run(self.limits, names) as run,
            ):
                run.script_calls = calls
                code.function(*arguments)
        for script, each in calls.items():
            script.run_ahead(each, names.now_ms, names.seed)

    def _precomputed(self, rows: Columns) -> tuple[dict[Term, str], dict[str, list[Any]]]:
        """Return the terms that Arrow's nested columns can answer, and their values."""
        nested = inputs.nested_arrow_columns(rows)
        if not nested or self.dialect is not None:
            return {}, {}
        from molecule.expression.evaluator import arrow_paths

        found = arrow_paths.precompute(self.tree, nested)
        terms = {term: str(at) for at, term in enumerate(found)}
        return terms, {terms[term]: values for term, values in found.items()}


def _joined(parts: list[tuple[list[str] | str, int]]) -> list[str] | str:
    first = parts[0][0] if parts else ""
    if isinstance(first, str) and all(declared == first for declared, _ in parts):
        return first
    types: list[str] = []
    for declared, count in parts:
        types += [declared] * count if isinstance(declared, str) else declared
    return types


def _located(error: ExpressionError | RecursionError, code: Code, run: Run) -> ExpressionError:
    """Return an error with the place in the source at which it arose."""
    if isinstance(error, RecursionError):
        return run.too_deep()
    site, entry = None, error.__traceback__
    while isinstance(entry, TracebackType):
        if entry.tb_frame.f_globals is code.function.__globals__:
            lines = [line for line in code.sites if line <= entry.tb_lineno]
            site = code.sites[max(lines)] if lines else site
        entry = entry.tb_next
    if site is not None and site.function is not None:
        line = site.function.source.count("\n", 0, site.position) + 1
        error.message += f" in ${site.function.name} ({site.function.file}:{line})"
    elif site is not None:
        error.position = site.position
    return error.with_traceback(None)
