"""Compare the settings of a step with sample documents that are about to reach it."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import accumulate
from typing import Any, Final, NamedTuple

from molecule.component.purposes import Purpose, Store
from molecule.definition.analysis import repeated_reads, step_roles
from molecule.definition.mistakes import (
    absent_fields,
    literal_text,
    multiplied_rows,
    settings,
    value_checks,
)
from molecule.definition.mistakes.absent_fields import Reader
from molecule.definition.mistakes.observed_terms import ITEMS_MAX, UNKNOWN, Evaluation, Exhausted
from molecule.definition.mistakes.settings import Mistake, Setting, Use
from molecule.definition.mistakes.terms import is_operator
from molecule.definition.mistakes.value_tests import folded
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.shapes.problems import Keys
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression import source_tree
from molecule.expression.expression import Expression
from molecule.expression.names import Names
from molecule.expression.source_tree import Form, walk
from molecule.model.document import Document
from molecule.model.types import field_types
from molecule.model.types.field_types import Family, item_type
from molecule.model.types.typed_values import tagged

_EVALUATIONS_MAX: Final = 2_000
"""The pairs of a setting and a document in one inspection, which blocks its worker meanwhile."""
_FOUND_MAX: Final = 20


class Sample(NamedTuple):
    """A document with its variables."""

    document: Document
    names: Names
    variables: Mapping[str, Any]
    """The variables as an `Evaluation` reads them. The document is `$$`."""


def sample_of(document: Document, names: Names) -> Sample:
    """Return a document with its variables."""
    variables = ("parent", "properties", "variables", "trigger", "environment", "execution")
    values = {f"${name}": names.typed(name, document.properties) for name in variables}
    known = {name: value for name, value in values.items() if isinstance(value, dict)}
    root = tagged(document.value, document.declared)
    return Sample(document, names, {**known, "$$": root})


class ProcessFacts:
    """The facts about a process that the inspectors of its steps share."""

    def __init__(self, definition: ProcessDefinition) -> None:
        self.definition = definition
        self.optional_names = _optional_names(definition)
        self.step_ids = {step.id for step in definition.declared_steps()}
        self.accepted = {step.path: step.accepted_warnings for step in definition.declared_steps()}


class Inspector:
    """Finds the mistakes of one step. A field that it has seen once is never reported absent."""

    def __init__(self, process: ProcessFacts, step: StepNode) -> None:
        self._step, self.process, definition = step, process, process.definition
        self._settings = [one for one in settings.of_step(step) if one.reads_input]
        if step.capabilities.purpose is Purpose.CHECK and not step.capabilities.raises_error:
            # The step exists to reject the documents that do not fit its rules.
            self._settings = [one for one in self._settings if one.keys == ("when",)]
        self._seen: dict[tuple[Keys, str], set[int]] = defaultdict(set)
        self._mapper = _mapper_before(definition, step) if self._settings else None
        self._repeats = repeated_reads.repeats(definition, step)
        outer = accumulate(step.path.split("/"), "{}/{}".format)
        self._accepted = {code for path in outer for code in process.accepted.get(path, ())}
        if definition.options.missing_fields == "allow":
            self._accepted.add(WarningCode.SCHEMA_MISMATCH)

    @property
    def has_settings(self) -> bool:
        """Whether the step has anything to inspect."""
        return bool(self._settings or self._repeats)

    def mistakes(self, samples: Sequence[Sample]) -> list[Mistake]:
        """Return the mistakes that these documents reveal, unless the process accepts them."""
        found: list[Mistake] = []
        samples = samples[: max(1, _EVALUATIONS_MAX // max(1, len(self._settings)))]
        selected = samples
        is_field = settings.unless_read(self._settings, partial(_has_single_value, samples))
        for setting in self._settings:
            if len(found) >= _FOUND_MAX:
                break
            is_text = not isinstance(setting.value, Expression)
            if is_text and selected and not any(literal_text.by_syntax(setting)):
                found += literal_text.by_fields(setting, is_field)
            for part in setting.parts:
                if isinstance(part, Expression):
                    reader = self._reader(setting, part.source)
                    evaluation = Evaluation(part, reader.tree)
                    results = _evaluate(evaluation, setting, self._known(setting, part, selected))
                    found += self._of_expression(reader, evaluation, results)
                    found += value_checks.quoted_fields(reader, is_field)
                    if setting.keys == ("by",):
                        found += _of_routes(self._step, results)
                    if setting.keys == ("when",):
                        pairs = zip(samples, results, strict=False)
                        selected = [one for one, holds in pairs if holds is True]
        if self._repeats and len(selected) > 1:
            found.append(multiplied_rows.mistake())
        return [one for one in dict.fromkeys(found) if one.code not in self._accepted]

    def _known(
        self, setting: Setting, expression: Expression, samples: Sequence[Sample]
    ) -> Sequence[Sample]:
        """Return the samples for which an expression reads nothing that the step itself sets."""
        program = expression.program
        if "result" in program.names and any(one.names.result is None for one in samples):
            return []
        is_writer = self._step.capabilities.writes_store is Store.VARIABLES
        if not is_writer or "variables" not in program.names:
            return samples
        entries = [one.removesuffix("[]") for one in step_roles.assignments(self._step)]
        name = setting.name.removesuffix("[]")
        earlier = (
            entries[: entries.index(name)] if setting.keys[0] == "set" and name in entries else []
        )
        read = set(program.fields.get("variables", entries))
        if not read.isdisjoint(earlier):
            return []
        # A later document also sees all that the step has set for the documents before it.
        return samples if read.isdisjoint(entries) or len(samples) == 1 else []

    def _reader(self, setting: Setting, source: str) -> Reader:
        others = (one for one in self._settings if one.keys != setting.keys)
        maps = self._step.capabilities.maps_fields
        siblings = [one.name for one in others if maps and one.keys[:-1] == ("to",)]
        return Reader(
            setting,
            source,
            source_tree.parse(source),
            siblings,
            self.process.optional_names,
            self.process.step_ids,
            self._mapper,
        )

    def _of_expression(
        self, reader: Reader, evaluation: Evaluation, results: list[Any]
    ) -> Iterator[Mistake]:
        seen = self._seen[reader.setting.keys, reader.source]
        absent = list(absent_fields.find(reader, evaluation.visits, seen))
        yield from absent
        if not any(one.is_likely for one in absent):
            yield from value_checks.ValueChecks(reader, evaluation.visits).mistakes(results)


def _of_routes(step: StepNode, keys: list[Any]) -> Iterator[Mistake]:
    paths = step.config.named.values()
    wanted = {text for path in paths if path.has("is") for text in path.texts("is")}
    unmatched = {folded(key) for key in keys if isinstance(key, str) and key not in wanted}
    for text in sorted(wanted):
        if folded(text) in unmatched:
            what = f"`by` has a value that differs from {text} only in case or spaces"
            hint = "correct the path's `is`, or route by $lowercase($trim(FIELD))"
            yield Mistake(WarningCode.MISREAD_EXPRESSION, what, hint)


def _evaluate(evaluation: Evaluation, setting: Setting, samples: Sequence[Sample]) -> list[Any]:
    results: list[Any] = []
    with suppress(Exhausted):
        for document, names, variables in samples:
            root = variables["$$"]
            is_list = setting.reads_items_of(root)
            shared = item_type(document.declared) if is_list else ""
            for one in root[:ITEMS_MAX] if is_list else [root]:
                own = {**variables, "$$": tagged(one, shared)}
                result, declared = evaluation.value(own, document.properties, names)
                # A step orders money and intervals by value if their type says what they are.
                is_ordered = setting.use in (Use.ORDER, Use.EXTREME)
                is_typed = declared and field_types.parse(declared).family is not Family.TEXT
                results.append(UNKNOWN if is_ordered and is_typed else result)
    return results or [UNKNOWN]


def _has_single_value(samples: Sequence[Sample], path: str) -> bool:
    for sample in samples:
        value = sample.variables["$$"]
        for name in [path] if isinstance(value, dict) and path in value else path.split("."):
            value = value.get(name, {}) if isinstance(value, dict) else {}
        if not isinstance(value, dict | list):
            return True
    return False


def _mapper_before(definition: ProcessDefinition, step: StepNode) -> StepNode | None:
    for earlier in reversed(list(step_roles.before(definition.steps, step.path))):
        if step_roles.assignments(earlier) and earlier.capabilities.maps_fields:
            is_certain = earlier.when is None and step.path.startswith(
                earlier.path.removesuffix(earlier.id)
            )
            return earlier if is_certain and not earlier.config.boolean("merge") else None
        if earlier.capabilities.purpose is Purpose.SUMMARISE and earlier.follows_conventions:
            return earlier if earlier.data_flow.sets is None else None
        if earlier.output.mode is OutputMode.REPLACE and not step_roles.keeps_fields(earlier):
            return None
    return None


def _optional_names(definition: ProcessDefinition) -> Collection[str]:
    """Return the names that the process tests, gives a default, or declares to be optional."""
    names = {name for path in definition.options.optional_fields for name in path.split(".")}
    if definition.row_shape is not None:
        names.add("op")  # The conditions that replication adds test `$trigger.op` for a deletion.
    for step in definition.declared_steps():
        parts = (part for setting in settings.of_step(step) for part in setting.parts)
        for part in parts:
            for term in (
                walk(source_tree.parse(part.source)) if isinstance(part, Expression) else ()
            ):
                is_test = term.form is Form.CALL and term.text in ("$exists", "$type", "$boolean")
                if (is_test or is_operator(term, "?", "??", "?:")) and term.operands:
                    tested = term.operands[0]
                    if not is_operator(tested, "=", "!=", "<", "<=", ">", ">=", "and", "or"):
                        names.update(x.text for x in walk(tested) if x.form is Form.NAME)
    return names
