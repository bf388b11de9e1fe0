"""Compare the inferred shapes of a process with the documents that its steps really see."""

from molecule.definition.shapes import flow, inferred
from molecule.engine.interpreter import Interpreter
from molecule.model.document import Stored
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import UNKNOWN, Kind, list_of, scalar

_CLASSES = {Family.TEXT: str, Family.BOOLEAN: bool, Family.INTEGER: int}


def shape_of(*values):
    """Return the narrowest shape of these values."""
    return inferred.union(map(_shape_of, values))


def _shape_of(value):
    if isinstance(value, dict):
        return inferred.record({name: _shape_of(item) for name, item in value.items()})
    if isinstance(value, list):
        return list_of(shape_of(*value))
    if value is None:
        return inferred.NULL
    is_plain = type(value) in (str, bool) or (type(value) in (int, float) and abs(value) < 2**53)
    return scalar(inferred.literal(value).type) if is_plain else UNKNOWN


def contradictions(shape, value, path="$"):
    """Yield each part of a value that its shape rules out."""
    if value is None or isinstance(value, Stored) or shape.kind is Kind.UNKNOWN:
        return
    if shape.items and (isinstance(value, list) or inferred.Mark.SEQUENCE in shape.annotations):
        for item in value if isinstance(value, list) else [value]:
            yield from contradictions(shape.items, item, f"{path}[]")
    elif shape.kind is Kind.OBJECT and isinstance(value, dict):
        for name, item in value.items():
            if name not in shape.fields and not shape.is_open:
                yield f"{path} has the field {name}"
            yield from contradictions(shape.fields.get(name, UNKNOWN), item, f"{path}.{name}")
    elif (
        shape.kind is not Kind.SCALAR
        or isinstance(value, dict | list)
        or not isinstance(value, _CLASSES.get(shape.family, object))
    ):
        yield f"{path} is {value!r}, not {shape.type or shape.kind}"


class ShapeObserver:
    """Observes every execution. `start` returns the shape of a process's input, or None."""

    def __init__(self, monkeypatch, start=lambda _: None):
        self.contradictions, self.problems, self.compared = [], set(), 0
        create = Interpreter.__init__

        def observed(interpreter, process, facts, limits, _observer=None):
            self._name = process.definition.name
            self._flow = flow.follow(process.definition, process.tables, start(process))
            self.problems.update(self._flow.problems)
            create(interpreter, process, facts, limits, self)

        monkeypatch.setattr(Interpreter, "__init__", observed)

    def step_started(self, step, documents, _variables):
        self._compare(step, self._flow.inputs, documents)

    def step_completed(self, step, documents, _variables):
        if step.type != "repeat":  # Its delay also completes, with the input.
            self._compare(step, self._flow.outputs, documents)

    def _compare(self, step, by_step, documents):
        for document in documents if step.path in by_step else ():
            if (shapes := by_step[step.path]) is None:
                wrong = ["a document continues"]
            elif document.value == {}:  # The placeholder of `when_empty` has no fields to misread.
                continue
            else:
                self.compared += shapes.value.kind is not Kind.UNKNOWN
                wrong = [
                    *contradictions(shapes.value, document.value),
                    *contradictions(shapes.properties, document.properties, "$properties"),
                ]
            self.contradictions += (
                f"{self._name}/{step.path} ({step.type}): {one}" for one in wrong
            )
