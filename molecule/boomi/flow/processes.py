"""Write the process files for a Boomi process: its trigger, options and steps."""

from dataclasses import replace
from typing import Any, Final
from xml.etree.ElementTree import Element

from molecule.boomi.connectors import connector_shapes
from molecule.boomi.connectors.connector_shapes import HAS_NO_INPUT
from molecule.boomi.export_reader import Component
from molecule.boomi.flow import error_shapes, step_lists
from molecule.boomi.flow.call_graph import CAUGHT_MESSAGE, CallGraph
from molecule.boomi.flow.paths import Enclosing, PathTranslator
from molecule.boomi.translation import PathState, Step, Translation, UntranslatableError, child
from molecule.definition.syntax.unsupported_features import PLACEHOLDER_STEP

_CALLED: Final = {"type": "called"}
_MANUAL: Final = {"type": "manual"}
_WITHOUT_EFFECT: Final = ("updateRunDates", "stopProcessingIfZeroDocuments")
"""Run dates matter only to the values that read them, and a path without documents always ends."""


def _run_without_input(steps: list[Step]) -> None:
    """Supply the first document, which an execution lacks if it is submitted without input."""
    if steps[0]["type"] in {"stop", PLACEHOLDER_STEP}:
        return
    if steps[0].keys() & {"when", "when_empty"} and steps[0].get("when") != HAS_NO_INPUT:
        steps.insert(0, {"id": "start", "type": "message", "value": "", "when": HAS_NO_INPUT})
    steps[0]["when_empty"] = "run"


class ProcessTranslator:
    """Translates one process and reports on each of its shapes."""

    def __init__(self, component: Component, translation: Translation, calls: CallGraph) -> None:
        self._component, self._translation, self._calls = component, translation, calls
        self._name, self._graph = translation.names[component.id], calls.graphs[component.id]
        self._paths = PathTranslator(component, translation, calls)
        self._is_called = component.id in calls.called

    def translate(self) -> list[dict[str, Any]]:
        """Return the content of the process's file, and of the further files that it needs."""
        body, graph, report = self._component.body, self._graph, self._paths.report
        if graph.start and len(graph.lines[graph.start]) <= 1:
            files = self._files(graph.shapes[graph.start])
        else:
            reason = "the process needs one Start shape with one line, and distinct shape names"
            error = UntranslatableError(reason, "repair it in Boomi and import again")
            files = [self._file(self._name, _MANUAL, [report.placeholder(body, error)])]
        for option in _WITHOUT_EFFECT:
            body.get(option)
        self._translation.entries += report.entries(self._name, body, graph)
        return files

    def _files(self, start: Element) -> list[dict[str, Any]]:
        id_, calls = self._component.id, self._calls
        trigger, first, state = self._start(start)
        target = next((target for _, target in self._graph.lines[self._graph.start]), "")
        steps = self._paths.path(target, state, Enclosing())
        files = [
            self._file(shared.name, _CALLED, shared.steps, in_try=shared.in_try)
            for shared in self._paths.shared
        ]
        setup = self._paths.report.steps(
            start, [*self._translation.first_steps.get(self._component.name, ())], has_main=False
        )
        if not self._is_called:
            return [self._file(self._name, trigger, setup + first + steps), *files]
        # A Start connector that takes its parameters from the callers runs in each of them.
        if not calls.takes_parameters(id_) and not calls.is_passthrough(id_):
            first, steps = [], first + steps
        has_gap = step_lists.contains(first, PLACEHOLDER_STEP)
        if trigger != _MANUAL or calls.is_dispatched(id_) or has_gap:
            call = {"id": "run", "type": "call", "process": self._name}
            last = [] if step_lists.contains(steps, "return") else [step_lists.stop()]
            files.append(self._file(calls.starter(id_), trigger, [*first, call, *last]))
        return [self._file(self._name, _CALLED, setup + steps, in_try=state.in_try), *files]

    def _start(self, shape: Element) -> tuple[Step, list[Step], PathState]:
        """Return the trigger that starts the process by itself, its first steps and their state."""
        id_, report = self._component.id, self._paths.report
        properties = self._calls.received_properties(id_) | {CAUGHT_MESSAGE}
        state = PathState(properties=properties, in_try=self._calls.is_guarded(id_))
        values = self._paths.values(shape, state)
        if self._is_called:
            # The trigger and its settings belong to the process that starts this one.
            names = self._translation.names | {id_: self._calls.starter(id_)}
            alone = replace(self._translation, names=names)
            values = replace(values, translation=alone)
        try:
            options = child(shape, "configuration/*")
            trigger, items, state = connector_shapes.start(options, values, self._component)
        except UntranslatableError as error:
            trigger, items, state = _MANUAL, [error], replace(state, is_single=True)
        if any(isinstance(item, UntranslatableError) for item in items):
            state = self._paths.with_outputs_of(self._graph.start, state)
        else:
            report.translated.add(shape)
        if self._is_called and trigger == _MANUAL and self._calls.is_passthrough(id_):
            values.findings.clear()  # The process needs no schedule.
        before = report.steps(shape, [*values.before], has_main=False)
        return trigger, before + report.steps(shape, items), state

    def _file(
        self, name: str, trigger: Step, steps: list[Step], *, in_try: bool = False
    ) -> dict[str, Any]:
        if step_lists.contains(steps, "return") or step_lists.is_stop(steps[-1]):
            step_lists.drop_stops(steps, is_discarded=False)
        elif step_lists.ends(steps):
            # One `stop` at the end replaces those of all paths.
            step_lists.drop_stops(steps, is_discarded=True)
            steps += [] if step_lists.ends(steps) else [step_lists.stop()]
        takes_input = self._calls.is_passthrough(self._component.id)
        if trigger["type"] in {"manual", "schedule"} and not takes_input:
            _run_without_input(steps)
        error_shapes.propagate_errors(steps, in_try=in_try)
        step_lists.assign_ids(steps)
        process: dict[str, Any] = {
            "molecule": 2,
            "process": name,
            "description": f"Imported from the Boomi process {self._component.name}.",
            "trigger": trigger,
        }
        # Boomi applies the option to no call, and discards a scheduled run that would overlap.
        is_exclusive = self._component.body.get("allowSimultaneous") == "false"
        if is_exclusive and trigger != _CALLED:
            is_dispatched = self._calls.is_dispatched(self._component.id)
            skips = trigger["type"] == "schedule" and not is_dispatched
            process["options"] = {"overlap": "skip" if skips else "queue"}
        if trigger != _CALLED:  # Boomi reads an absent profile element as empty.
            process.setdefault("options", {})["missing_fields"] = "allow"
        process |= self._translation.process_fields.get(self._component.name, {})
        return process | {"steps": steps}
