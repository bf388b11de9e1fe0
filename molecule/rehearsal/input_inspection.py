"""Find the fields that the steps of a test or a draft run read, and that their inputs lack."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from difflib import get_close_matches
from itertools import islice
from typing import Any, Final

from molecule.component.purposes import Purpose
from molecule.definition.analysis import step_roles
from molecule.definition.mistakes import literal_text, settings
from molecule.definition.mistakes.terms import quoted_name
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.shapes import problems
from molecule.engine.flow import selection
from molecule.expression import source_tree
from molecule.expression.expression import Expression
from molecule.expression.field_paths import FieldPath, Need, paths_of
from molecule.expression.names import Names
from molecule.expression.source_tree import Form, Term
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming import renamed_fields

_SAMPLES_MAX: Final = 200
_NAMES_MAX: Final = 300
_LISTED_MAX: Final = 8
_DEPTH_MAX: Final = 3
_SIMILAR: Final = 0.83
_WARNINGS_PER_STEP_MAX: Final = 5
_DOCUMENT: Final = "$$"
_VARIABLES: Final = ("$parent", "$properties", "$trigger")

type _Sample = Mapping[str, Any]
"""A document as `$$`, and its variables."""


class InputInspection:
    """Collects the first inputs of each step of one run. No warning quotes a value."""

    def __init__(self, definition: ProcessDefinition) -> None:
        self._definition = definition
        self._samples: dict[str, list[_Sample]] = {}

    def collect(
        self, step: StepNode, documents: Iterable[Document], names_of: Callable[[Document], Names]
    ) -> None:
        """Keep the documents that have reached a step."""
        samples = self._samples.setdefault(step.path, [])
        for document in islice(documents, _SAMPLES_MAX - len(samples)):
            names = names_of(document)
            sample = {name: names.typed(name[1:], document.properties) for name in _VARIABLES}
            is_selected = False
            with suppress(StepError):  # The step itself reports a `when` that fails.
                is_selected = selection.holds(step, document, names)
            samples.append(sample | {_DOCUMENT: document.value, "is_selected": is_selected})

    def warnings(self) -> list[str]:
        """Return a line for each problem, which starts with the path of its step."""
        steps = (one for one in self._definition.declared_steps() if one.path in self._samples)
        return [
            f"step {step.path}: {text}"
            for step in steps
            for text in islice(dict.fromkeys(self._of_step(step)), _WARNINGS_PER_STEP_MAX)
        ]

    def _of_step(self, step: StepNode) -> Iterator[str]:
        own = [one for one in settings.of_step(step) if one.reads_input]
        every = self._samples[step.path]
        # Such a step exists to reject the documents that do not fit its rules.
        is_check = step.capabilities.purpose is Purpose.CHECK and not step.capabilities.raises_error
        selected = [] if is_check else [one for one in every if one["is_selected"]]
        is_field = settings.unless_read(own, lambda path: _has_single_value(selected, path))
        for setting in own:
            if not isinstance(setting.value, Expression):
                found = literal_text.by_fields(setting, is_field)
                yield from (f"{one.what}; {one.hint}" for one in found)
            for part in setting.parts:
                if isinstance(part, Expression):
                    samples = every if setting.keys == ("when",) else selected
                    yield from self._of_expression(step, setting, part.source, samples)

    def _of_expression(
        self, step: StepNode, setting: settings.Setting, source: str, samples: list[_Sample]
    ) -> Iterator[str]:
        needs: dict[FieldPath, Need] = {}
        for path, need in paths_of(_with_variables_as_fields(source_tree.parse(source))):
            rooted = path if path[0] in _VARIABLES else (_DOCUMENT, *path)
            needs[rooted] = min(need, needs.get(rooted, need))
        read = {name for path in needs for name in path}
        options = self._definition.options
        for path, need in needs.items():
            owners, field = _values_at(samples, path[:-1]), _spelled(path, quote=str)
            names = _names(owners)
            if len(path) == 1 or not owners or _has(owners, path[-1]):
                continue
            if field in options.optional_fields or options.missing_fields == "allow":
                continue
            if self._is_occasional(step, path):
                continue
            unread = [one for one in names if one not in read]
            hint = _misspelling(source, path[-1], unread)
            if not hint and need is not Need.OPTIONAL:
                hint = self._misplacement(step, path, samples) or _of_single_values(path, owners)
            is_sibling = path[1:] != (setting.name,) and field in step_roles.assignments(step)
            if not hint and is_sibling and step.capabilities.maps_fields and need:
                hint = "a mapping reads only its input, so use that field in a second `map` step"
            # A field that other documents of the run have is optional.
            if not hint and need is Need.REQUIRED and not self._has_appeared(path):
                hint = _unwrapped(path, needs, owners) or _available(path, unread, names)
            if hint:
                yield f"no input document has the field `{field}`; {hint}"

    def _is_occasional(self, step: StepNode, path: FieldPath) -> bool:
        """Return whether the process itself provides the field only some of the time."""
        if path == ("$trigger", "step"):
            return self._definition.row_shape is not None
        earlier = step_roles.before(self._definition.steps, step.path)
        added = ((one.output.into, *(one.data_flow.sets or ())) for one in earlier if one.when)
        return path[:-1] == (_DOCUMENT,) and any(path[-1] in fields for fields in added)

    def _has_appeared(self, path: FieldPath) -> bool:
        return any(_has(_values_at(one, path[:-1]), path[-1]) for one in self._samples.values())

    def _misplacement(self, step: StepNode, path: FieldPath, samples: list[_Sample]) -> str:
        """Return a hint that says where a field of this name is, or where it was dropped."""
        *parent, name = path
        for start in (tuple(parent), *((one,) for one in (_DOCUMENT, *_VARIABLES))):
            if below := _search(_values_at(samples, start), name):
                is_outer = start == (_DOCUMENT,) and len(parent) > 1
                meant = "$$." * is_outer + _spelled((*start, *below))
                return f"did you mean `{meant}`?"
        if parent != [_DOCUMENT]:
            return ""
        for earlier in reversed(list(step_roles.before(self._definition.steps, step.path))):
            if _has(_values_at(self._samples.get(earlier.path, []), (_DOCUMENT,)), name):
                if earlier.capabilities.maps_fields:
                    return f"step {earlier.id} drops it, unless it has `merge: true`"
                return "" if step_roles.keeps_fields(earlier) else f"step {earlier.id} drops it"
        return ""


def _with_variables_as_fields(term: Term) -> Term:
    """Spell `$trigger` as `$$.$trigger`, because `paths_of` follows only the document."""
    if term.form is Form.VARIABLE and term.text in _VARIABLES:
        operands = (term._replace(text=_DOCUMENT), term._replace(form=Form.NAME))
        return term._replace(form=Form.OPERATOR, text=".", operands=operands)
    return term._replace(operands=tuple(map(_with_variables_as_fields, term.operands)))


def _misspelling(source: str, name: str, unread: list[str]) -> str:
    if whole := [one for one in unread if one.startswith(f"{name}-") and one in source]:
        return f"write `{whole[0]}` in backticks"
    typos = [one for one in unread if problems.is_typo(name, [one.lstrip("@")])]
    return f"did you mean `{typos[0]}`?" if typos else ""


def _of_single_values(path: FieldPath, owners: list[Any]) -> str:
    if path[-1] == "length":
        owner = _spelled(path[:-1])
        return f"write $count({owner}) for a list, or $length({owner}) for a string"
    is_json = all(isinstance(one, str) and one.lstrip().startswith(("{", "[")) for one in owners)
    return "the value is JSON text, so convert it with $parse(...) first" * is_json


def _unwrapped(path: FieldPath, read: Iterable[FieldPath], owners: list[Any]) -> str:
    """Return a hint if the fields that are read below `path` exist without it."""
    longest = max((one for one in read if one[: len(path)] == path), key=len)
    below = _search(owners, longest[-1])
    return f"did you mean `{_spelled((*path[:-1], *below))}`?" if below else ""


def _available(path: FieldPath, unread: list[str], names: list[str]) -> str:
    if near := get_close_matches(path[-1], unread, 1, _SIMILAR):
        return f"did you mean `{near[0]}`?"
    listed = ", ".join(names[:_LISTED_MAX]) + ", ..." * (len(names) > _LISTED_MAX)
    hint = f"the fields are {listed}" if names else "there are no fields"
    if path[-1] in ("yes", "no"):
        return "write true or false"
    is_bare = path[:-1] == (_DOCUMENT,)
    return hint + f'; for a string, write "{path[-1]}" inside YAML\'s quotes' * is_bare


def _spelled(path: FieldPath, quote: Callable[[str], str] = quoted_name) -> str:
    return ".".join((*([] if path[0] == _DOCUMENT else path[:1]), *map(quote, path[1:])))


def _values_at(values: Iterable[Any], path: FieldPath) -> list[Any]:
    """Return the values at a path that are not null. Like an expression, this enters lists."""
    items = list(islice(_flattened(values), _SAMPLES_MAX * _NAMES_MAX))
    if not path:
        return items
    return _values_at((one.get(path[0]) for one in items if isinstance(one, dict)), path[1:])


def _flattened(values: Iterable[Any]) -> Iterator[Any]:
    for value in values:
        if isinstance(value, list):
            yield from _flattened(value)
        elif value is not None:
            yield value


def _has(owners: list[Any], name: str) -> bool:
    return any(isinstance(one, dict) and name in one for one in owners)


def _has_single_value(samples: list[_Sample], field: str) -> bool:
    paths = ((_DOCUMENT, field), (_DOCUMENT, *field.split(".")))
    return any(not isinstance(x, dict) for path in paths for x in _values_at(samples, path))


def _names(owners: list[Any]) -> list[str]:
    names = dict.fromkeys(name for one in owners if isinstance(one, dict) for name in one)
    return [name for name in islice(names, _NAMES_MAX) if renamed_fields.is_name(name.strip())]


def _search(owners: list[Any], name: str) -> FieldPath:
    """Return the shortest path to a field of this name in the first of the objects."""
    level: list[tuple[FieldPath, list[Any]]] = [((), owners[:1])]
    for _ in range(_DEPTH_MAX + 1):
        if found := [at for at, values in level if _has(values, name)]:
            return (*found[0], name)
        fields = ((at, values, key) for at, values in level for key in _names(values))
        level = [
            ((*at, key), _values_at(values, (key,))[:1])
            for at, values, key in islice(fields, _NAMES_MAX)
        ]
    return ()
