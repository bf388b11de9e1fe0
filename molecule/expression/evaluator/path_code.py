"""Write the code for paths, with their predicates, sorts, groupings and bindings."""

import math
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from molecule.expression.evaluator import operator_code, paths, tracked_paths
from molecule.expression.evaluator.code_writer import CodeWriter
from molecule.expression.evaluator.inputs import DOCUMENT
from molecule.expression.evaluator.python_code import last_of
from molecule.expression.evaluator.values import KeptList, collapsed, items_of
from molecule.expression.source_tree import (
    SELECTIONS,
    Form,
    Term,
    is_operator,
    walk,
    without_parentheses,
)


@dataclass(slots=True)
class _Step:
    """A term or a sort. Its stages are predicates, and the variables of `#` that follow them."""

    term: Term
    stages: list[Term | str] = field(default_factory=list)
    focus: str = ""
    index: str = ""
    is_sort: bool = False

    @property
    def binds(self) -> bool:
        return bool(self.focus or self.index) or any(type(one) is str for one in self.stages)

    @property
    def name(self) -> str | None:
        return self.term.text if self.term.form is Form.NAME else None


@dataclass(slots=True)
class _Path:
    steps: list[_Step]
    is_mapped: bool
    """Whether a context that is a list is read item by item, as it is not for `(a)[0]`."""
    is_kept: bool = False
    grouping: tuple[Term, ...] | None = None


def is_path(term: Term) -> bool:
    """Return whether a term is a path or one of its steps."""
    is_step = term.form is Form.NAME or (term.form is Form.OPAQUE and term.text[0] != "/")
    return is_step or is_operator(term, ".", "{", *SELECTIONS)


def _path_of(term: Term) -> _Path:
    if not is_operator(term, ".", "{", *SELECTIONS):
        return _Path([_Step(term)], is_mapped=term.form is Form.NAME)
    path, rest = _path_of(term.operands[0]), term.operands[1:]
    if path.grouping is not None:
        path = _Path([_Step(term.operands[0])], is_mapped=False)
    last = path.steps[-1]
    match term.text:
        case ".":
            following = _path_of(rest[0])
            path.steps += following.steps
            path.is_mapped, path.is_kept = True, path.is_kept or following.is_kept
        case "^":
            path.steps.append(_Step(term, is_sort=True))
            path.is_mapped = True
        case "[":
            last.stages.append(rest[0])
        case "[]":
            path.is_kept = True
        case "{":
            path.grouping = rest
        case "@":
            last.focus = rest[0].text
        case "#" if last.stages or last.is_sort:
            last.stages.append(rest[0].text)
        case _:
            last.index = rest[0].text
    return path


def _count_parents(term: Term) -> int:
    return sum(one.form is Form.OPAQUE and one.text == "%" for one in walk(term))


def write(writer: CodeWriter, term: Term, *, copied: bool) -> str:
    """Return code for the value of a path."""
    module = writer.module
    if term.form is Form.OPAQUE and term.text == "%":
        return module.call(tracked_paths.parent_of, writer.context.parent) + ".value"
    if term.form is Form.OPAQUE:
        function = paths.wildcard if term.text == "*" else paths.descendants
        return module.call(function, writer.context_value(copied=copied))
    path = _path_of(term)
    first = path.steps[0].term
    # A first step that is evaluated only once finds its own parents.
    is_apart = first.form is Form.LIST or not writer.context.value
    reads_parent = _count_parents(term) > (_count_parents(first) if is_apart else 0)
    if reads_parent or any(step.binds for step in path.steps):
        return writer.located(term, _Tracked(writer, path, copied=copied).value())
    code = _ordinary(writer, path, copied=copied)
    if path.grouping is not None:
        return writer.grouping(term, code, path.grouping, copied=copied)
    return code if code.isidentifier() else writer.located(term, code)


def _ordinary(writer: CodeWriter, path: _Path, *, copied: bool) -> str:
    module, (first, *rest) = writer.module, path.steps
    root = None if first.stages else writer.root_of(first.term)
    names = _only_names(rest if first.term.form is Form.VARIABLE else path.steps)
    if names and not first.stages and not path.is_kept:
        return _field_path(writer, first.term, root, names, copied=copied)
    is_once = first.term.form in (Form.VARIABLE, Form.LIST) or not path.is_mapped
    if (
        root
        and rest
        and (name := rest[0].name) is not None
        and (root != DOCUMENT or not rest[0].stages)
    ):
        is_narrowed = bool(rest[0].stages)
        code = writer.input(root, (name,), copied=copied, is_narrowed=is_narrowed)
        rest = rest if is_narrowed else rest[1:]
    elif writer.context.value and not is_once:
        code, rest = writer.context.value, path.steps
    else:
        code = _staged(writer, first, copied=copied)
    if not rest:
        if path.is_kept:
            return module.call(paths.kept, code)
        return module.call(paths.settled_selection, code) if first.stages else code
    results = f"[{code}]"
    for step in rest:
        results = _next_results(writer, results, step, copied=copied)
    return module.call(paths.finished_list if path.is_kept else paths.finished, results)


def _only_names(steps: list[_Step]) -> tuple[str, ...]:
    are_names = all(step.name is not None and not step.stages for step in steps)
    return tuple(step.term.text for step in steps) if are_names else ()


def _field_path(
    writer: CodeWriter, first: Term, root: str | None, names: tuple[str, ...], *, copied: bool
) -> str:
    module, is_variable = writer.module, first.form is Form.VARIABLE
    if root or not (is_variable or writer.context.value):
        return writer.input(root or DOCUMENT, names, copied=copied)
    start = writer.value(first) if is_variable else writer.context.value
    general = module.call(paths.follow, start, module.constant(names))
    if len(names) > 1:
        return general
    direct = f"{start}.get({module.constant(names[0])}, NOTHING)"
    return f"({direct} if isinstance({start}, dict) else {general})"


def _next_results(writer: CodeWriter, results: str, step: _Step, *, copied: bool) -> str:
    module = writer.module
    if step.is_sort:
        keys = [writer.of_item(partial(writer.value, key)) for key in step.term.operands[1:]]
        items, directions = module.call(paths.flattened, results), module.constant(step.term.detail)
        return (
            f"[{_with_stages(writer, module.call(paths.ordered, items, directions, *keys), step)}]"
        )
    if step.name is not None and not step.stages:
        return module.call(paths.field_step, results, module.constant(step.name))

    def write_body() -> str:
        code = _staged(writer, step, copied=copied)
        is_kept = step.term.form is Form.LIST and not step.stages
        return module.call(KeptList, code) if is_kept else code

    return module.call(paths.step, results, writer.of_item(write_body))


def _staged(writer: CodeWriter, step: _Step, *, copied: bool) -> str:
    return _with_stages(writer, writer.value(step.term, copied=copied), step)


def _position(stage: Term) -> int | None:
    number = operator_code.folded(stage) if stage.form is not Form.BLOCK else stage
    if number.form is not Form.NUMBER:
        return None
    return math.floor(max(min(float(operator_code.literal(number)), sys.maxsize), -sys.maxsize))


def _with_stages(writer: CodeWriter, code: str, step: _Step) -> str:
    for stage in step.stages:
        if isinstance(stage, Term):
            if (position := _position(stage)) is not None:
                code = writer.module.call(paths.indexed, code, str(position))
            elif stage.form is Form.VARIABLE and stage.text != "$":
                code = writer.module.call(paths.filtered_alike, code, writer.value(stage))
            else:
                predicate = writer.of_item(partial(writer.value, stage))
                code = writer.module.call(paths.filtered, code, predicate)
    return code


class _Tracked:
    """Writes a path whose items carry their parents and the variables that it binds."""

    def __init__(self, writer: CodeWriter, path: _Path, *, copied: bool) -> None:
        self._writer, self._module, self._path, self._copied = writer, writer.module, path, copied
        self._bound: list[str] = []

    def value(self) -> str:
        module, path, items = self._module, self._path, self._items()
        if path.grouping is not None:
            pairs = [self._of_term(one) for one in path.grouping]
            return module.call(tracked_paths.grouped, items, *pairs)
        values = module.call(tracked_paths.values_of, items)
        return f"({values} or NOTHING)" if path.is_kept else module.call(collapsed, values)

    def _items(self) -> str:
        writer, module, first = self._writer, self._module, self._path.steps[0].term
        is_whole = first.form in (Form.VARIABLE, Form.LIST) or not writer.context.value
        is_whole &= not (first.text == "$" and self._path.steps[0].focus)
        is_needed = (
            first.form is not Form.VARIABLE or first.text == "$" or self._path.steps[0].focus
        )
        context = writer.context_value(copied=self._copied) if is_needed else "NOTHING"
        items = module.call(
            tracked_paths.start, context, writer.context.parent, f"is_whole={is_whole}"
        )
        follows_focus = False
        for step in self._path.steps:
            items = self._after(step, items, follows_focus=follows_focus)
            follows_focus = bool(step.focus)
        return items

    def _after(self, step: _Step, items: str, *, follows_focus: bool) -> str:
        module, term = self._module, without_parentheses(step.term)
        if step.stages and not (step.is_sort or step.binds or self._bound):
            # Until a variable is bound, a predicate selects among the results of each item.
            def of_one(item: str) -> str:
                return self._staged(
                    step, self._after(_Step(step.term), f"[{item}]", follows_focus=False)
                )

            return module.call(tracked_paths.within, items, self._of_item(of_one))
        if step.is_sort:
            keys = map(self._of_term, step.term.operands[1:])
            items = module.call(paths.ordered, items, module.constant(step.term.detail), *keys)
        elif term.form is Form.OPAQUE and term.text == "%" and not (step.focus or step.index):
            items = module.call(tracked_paths.parents, items)
        elif (
            step.term.form is Form.BLOCK
            and is_path(term)
            and not step.binds
            and _path_of(term).grouping is None
        ):
            inner = _Tracked(self._writer, _path_of(term), copied=self._copied)
            items = module.call(
                tracked_paths.within, items, self._of_item(lambda _: inner._items())
            )
        else:
            has_parent = term.form in (Form.NAME, Form.OPAQUE) and not (
                follows_focus and step.focus
            )
            options = {"has_parent": has_parent, "focus": step.focus, "index": step.index}
            given = (f"{name}={module.constant(value)}" for name, value in options.items())
            function = self._of_term(step.term)
            is_list = step.term.form is Form.LIST and not (step.binds or step.stages)
            is_first = step is self._path.steps[0] and len(self._path.steps) > 1
            if is_list and not is_first:
                function = module.call(tracked_paths.unflattened, function)
            items = module.call(tracked_paths.children, items, function, *given)
            self._bound += filter(None, (step.focus, step.index))
        return self._staged(step, items)

    def _staged(self, step: _Step, items: str) -> str:
        module = self._module
        for stage in step.stages:
            if isinstance(stage, str):
                items = module.call(tracked_paths.numbered, items, module.constant(stage))
                self._bound.append(stage)
            elif (position := _position(stage)) is not None:
                items = module.call(items_of, module.call(paths.indexed, items, str(position)))
            else:
                items = module.call(paths.filtered, items, self._of_term(stage))
        return items

    def _of_term(self, term: Term) -> str:
        return self._of_item(lambda _: self._writer.value(term, copied=self._copied))

    def _of_item(self, write_code: Callable[[str], str]) -> str:
        """Define a function of an item, in which the variables bound so far have values."""
        writer, module = self._writer, self._module
        item, value = module.fresh("x"), module.fresh("x")
        names = {variable: module.fresh("v") for variable in self._bound}

        def write_body() -> str:
            parts = [f"({value} := {item}.value)"]
            parts += (
                f"({name} := {item}.bound.get({module.constant(variable)}, NOTHING))"
                for variable, name in names.items()
            )
            context = writer.context._replace(value=value, parent=f"{item}.parent")
            with module.framed(names), writer.within(context):
                return last_of([*parts, write_code(item)])

        return module.define([item], write_body)
