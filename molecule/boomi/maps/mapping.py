"""Translate a Boomi map into a `map` step, with steps that parse and serialize the document."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi import function_files, profiles, record_functions
from molecule.boomi.export_reader import Component
from molecule.boomi.jsonata_text import field_name, literal
from molecule.boomi.maps import totals
from molecule.boomi.maps.expression_text import HINT, SOURCE, block, function, inline, needs_step
from molecule.boomi.maps.map_functions import SETTERS
from molecule.boomi.maps.row_values import RowValues
from molecule.boomi.maps.sources import Source
from molecule.boomi.maps.wiring import Wiring, active_functions
from molecule.boomi.translation import (
    Items,
    MissingComponentError,
    PathState,
    Step,
    Translation,
    UntranslatableError,
    for_each_document,
)
from molecule.boomi.values import Values

_FLAT_FILES: Final = frozenset({"csv", "fixed_width"})
_RECORDS_MAX: Final = 100_000
"""The most that `split` allows. Boomi has no limit."""
_CONVERTS: Final = re.compile(r"String(2\w+|Split|Replace|Remove)|Math\w+|\w+(Trim|Format)")
"""The functions that have no result without an input."""
_OUTCOMES: Final = ("translated", "missing", "untranslated")


def shape(options: Element, values: Values) -> tuple[Items, PathState]:
    """Return the steps of a Map shape, and the state after them."""
    return _translate(values.translation.require(options.get("mapId"), "map"), values)


def assess(component: Component, translation: Translation) -> None:
    """Record whether each function of a map translates, without writing any file."""
    scratch = Translation(translation.components, translation.names)
    with suppress(UntranslatableError):
        _translate(component, Values(scratch, PathState(), ""))
    for key, outcome in scratch.map_functions.items():
        translation.map_functions.setdefault(key, outcome)


def _translate(component: Component, values: Values) -> tuple[Items, PathState]:
    # The map's lookups run after its own parsing, not before the shape.
    own = replace(values, before=[], findings=[])
    try:
        translator = _MapTranslator(component, own)
        result = translator.translate()
    except UntranslatableError as error:
        keys = [item.get("key") for item in active_functions(component.body)]
        _record(component, values.translation, dict.fromkeys(keys, error))
        raise
    _record(component, values.translation, translator.wiring.failures)
    values.findings.extend(dict.fromkeys(own.findings))
    return result


def _record(
    component: Component,
    translation: Translation,
    failures: Mapping[str | None, UntranslatableError],
) -> None:
    """Record each function's worst outcome. A user-defined function counts as one."""
    for item in active_functions(component.body):
        key = component.id, item.get("key", "")
        outcome = "translated"
        if error := failures.get(key[1]):
            outcome = "missing" if isinstance(error, MissingComponentError) else "untranslated"
        kind, earlier = translation.map_functions.get(key, (item.get("type", ""), outcome))
        translation.map_functions[key] = kind, max(earlier, outcome, key=_OUTCOMES.index)


def _all_values(path: profiles.FieldPath) -> str:
    """Return an expression for an element's values in all items of the lists around it."""
    return ".".join(field_name(part) for part in path if part is not None)


class _MapTranslator:
    def __init__(self, component: Component, values: Values) -> None:
        self._component, self._values, self._translation = component, values, values.translation
        body = component.body
        source, target = (
            self._translation.require(body.get(side), "profile")
            for side in ("fromProfile", "toProfile")
        )
        self._from, self._to = profiles.read(source), profiles.read(target, for_writing=True)
        self._is_query = self._from.format == "rows" and values.state.has_unsplit_rows
        has_rows = self._is_query or self._from.format in _FLAT_FILES
        self._has_all_rows = has_rows and self._relates_rows()
        reader = Source(body, self._from, self._translation, has_all_rows=self._has_all_rows)
        self.wiring = Wiring(component, reader, self._to, values)

    def translate(self) -> tuple[Items, PathState]:
        wiring, state = self.wiring, self._values.state
        wiring.connect()
        mapped, as_message = self._map(), self._is_for_partner()
        steps = [*self._values.before, *wiring.totals.steps, *mapped]
        if wiring.source.used:
            steps = [*self._parse(), *self._require_data(), *self._combine_rows(steps)]
            steps += self._require_output()
        elif self._is_query:
            steps[:0] = [{"id": "first", "type": "distinct", "key": '"all"'}]
        elif self._from.is_list or ")." in str(steps):
            # The unread document may be a list, in which a path from a call would repeat.
            steps[:0] = [{"type": "map", "to": "{}"}]
        steps += self._serialize(as_message=as_message)
        items: Items = [*wiring.problems]
        has_many = wiring.target.repeats or (self._from.is_table and not self._has_all_rows)
        is_file = self._to.format in _FLAT_FILES
        combines = self._has_all_rows or is_file or (self._is_query and not wiring.source.used)
        # Each document must see the variables as the previous one left them.
        is_serial = wiring.totals.steps or wiring.functions.read & wiring.functions.assigned.keys()
        if self._is_query and combines:
            if not state.is_single:
                reason = "the query may run several times, and Boomi maps each result on its own"
                items.append(
                    UntranslatableError(reason, "put the query and the map in a `foreach`")
                )
        elif (combines or is_serial) and not state.is_single:
            steps = [for_each_document(steps)]
        return [*items, *steps], replace(
            state,
            parsed=as_message or self._to.format in {"json", "rows"},
            properties=state.properties.union(wiring.functions.assigned),
            is_single=state.is_single and (is_file or not (has_many or self._from.format == "edi")),
            has_unsplit_rows=False,
        )

    def _relates_rows(self) -> bool:
        """Return whether the output for one row depends on other rows."""
        body = self._component.body
        functions = active_functions(body)
        for call in list(functions):
            if called := self._translation.components.get(call.get("id", "")):
                functions += called.body.iter("FunctionStep")
        nodes = (
            self._to.nodes.get(wire.get("toKey", ""))
            for wire in body.iter("Mapping")
            if wire.get("toType") != "function"
        )
        return (
            () in self._to.unique
            or any(item.get("type") in totals.KINDS | SETTERS for item in functions)
            or any(node and (node.is_unique or None in node.path) for node in nodes)
        )

    def _parse(self) -> Iterator[Step]:
        profile, used = self._from, self.wiring.source.used
        if profile.format in record_functions.FORMATS:
            reader = record_functions.reader(self._translation, profile, used)
            yield {"type": "split", "path": f"{reader}($)"}
        elif profile.format == "xml":
            # Without its root, `split` would drop the document. Bytes are seen as base64.
            root = re.sub(r"[^\w-]", ".", profile.layout["record"].rpartition(":")[2])
            yield self._reject(rf'$contains($, "<") and $not($contains($, /[<:]{root}[\s\/>]/))')
            yield {"type": "split", "format": "xml", "layout": profile.layout}
        elif profile.format in _FLAT_FILES:
            layout = profile.reading_layout
            yield {"type": "split", "format": profile.format, "layout": layout, "max": _RECORDS_MAX}
        elif profile.is_list:
            yield {"type": "map", "to": {"rows": self._values.json_root}}
        elif not self._values.state.parsed:
            yield {"type": "map", "to": "$as_json($)"}

    def _combine_rows(self, steps: list[Step]) -> list[Step]:
        """Return the steps, after those that prepare each row if the map reads a list of rows."""
        rows = self.wiring.source.rows or self.wiring.source.array
        # The blank item that stands for an empty list would lack the prepared values.
        if rows is None or f"$or_blank({inline(rows.items)})" in str(steps):
            return steps
        values = RowValues(rows.variable)
        for step in steps:
            for name in filter(step.__contains__, ("to", "path", "each", "set")):
                if isinstance(step[name], str):
                    step[name] = values.extract(step[name])
                else:
                    step[name] = {key: values.extract(text) for key, text in step[name].items()}
        wrap = {"id": "rows", "type": "map", "to": {"rows": "$"}}
        prepare = [*values.steps(), {"type": "combine"}, wrap]
        if self._has_all_rows:
            return prepare + steps
        if not values.steps():
            return steps
        each = for_each_document([{"type": "split", "path": "rows", "max": _RECORDS_MAX}, *prepare])
        return [{"when": f"$count({inline(rows.items)}) > 0"} | each, *steps]

    @property
    def _has_one_output(self) -> bool:
        """Whether the map turns each of Boomi's documents into one object."""
        return not (self._from.is_table or self._to.is_list or self.wiring.target.repeats)

    def _require_data(self) -> Iterator[Step]:
        """Fail a document of another profile, as Boomi does if a map has nothing to write."""
        body, profile = self._component.body, self._from
        kinds = [item.get("type", "") for item in active_functions(body)]
        may_add_data = body.findall("Defaults/Default") or not all(map(_CONVERTS.fullmatch, kinds))
        if profile.is_table or may_add_data or (kinds and self._has_one_output):
            return
        root = ("rows",) if profile.is_list else ()
        paths = [(*root, *path) for path in self.wiring.source.used]
        if all(paths):
            fields = ", ".join(sorted(set(map(_all_values, paths))))
            # An empty list matches the profile, although it has no fields.
            lists = sorted(
                {_all_values(path[: path.index(None)]) for path in paths if None in path}
            )
            tests = [f"$count([{fields}]) > 0", *(f"{each} = []" for each in lists)]
            yield self._reject(f'$type($) != "object" or $not({" or ".join(tests)})')

    def _require_output(self) -> Iterator[Step]:
        """Fail a document whose fields and functions have all come out empty."""
        if self.wiring.target.used and self._has_one_output:
            yield self._reject("$ = {}", "has no data for")

    def _reject(self, condition: str, problem: str = "does not match") -> Step:
        message = literal(f"the document {problem} the map's profile {self._from.name}")
        return {
            "id": "check",
            "type": "raise",
            "when": condition,
            "code": "DOCUMENT_ERROR",
            "message": message,
        }

    def _map(self) -> list[Step]:
        """Return the steps that build the output and set the properties."""
        wiring, assign = self.wiring, self._values.assignment
        assigned, text = wiring.functions.assigned, " & ".join(wiring.functions.assigned.values())
        rereads = wiring.functions.read & assigned.keys()
        if rereads and wiring.source.has_loops:
            reason = f"each record reads {min(rereads)} as the previous record set it"
            raise UntranslatableError(reason, HINT)
        has_totals = wiring.totals.has_counter(text) or wiring.totals.has_aggregate(text)
        if not (rereads or has_totals or wiring.source.loops(text)):
            return [
                *(assign(id_, inline(value)) for id_, value in assigned.items()),
                self._build({}),
            ]
        ids = {f"property{number}": id_ for number, id_ in enumerate(assigned, 1)}
        return [
            self._build({name: assigned[id_] for name, id_ in ids.items()}),
            *(assign(id_, name) for name, id_ in ids.items()),
            {"type": "map", "to": "document"},
        ]

    def _build(self, extras: Mapping[str, str]) -> Step:
        target, bindings = self.wiring.target, self.wiring.totals.bindings
        result = target.expression(extras)
        result = block(bindings, result)
        is_list = self._has_all_rows or self._from.is_list
        if self._is_shared() and not is_list and not needs_step(result):
            name = f"map_{self._translation.names[self._component.id]}".replace("-", "_")
            source = f"{function([SOURCE], result)}\n"
            result = f"{function_files.define(self._translation, name, source)}($)"
        elif not extras and not bindings and (fields := target.fields()):
            return {"type": "map", "to": {name: inline(value) for name, value in fields.items()}}
        if target.repeats:
            return {"type": "split", "path": inline(result), "max": _RECORDS_MAX}
        return {"type": "map", "to": inline(result)}

    def _serialize(self, *, as_message: bool) -> Iterator[Step]:
        profile, target = self._to, self.wiring.target
        if profile.format == "fixed_width" or (
            profile.format == "records" and "pad" in profile.layout
        ):
            self._values.review("each fixed-width record ends with CRLF", "compare with Boomi's")
        if as_message:
            self._values.review(
                "the map outputs a message for `edi.send`, not text",
                "remove `as_message` from its `write_` function if another step needs text",
            )
        if profile.format in record_functions.FORMATS:
            writer = record_functions.writer(
                self._translation, profile, target.used, as_message=as_message
            )
            yield {"type": "map", "to": f"{writer}($)"}
        elif profile.format not in {"json", "rows"}:
            step: Step = {"type": "combine", "format": profile.format, "layout": profile.layout}
            if profile.format == "xml":
                step["size"] = 1
                if order := target.xml_order():
                    step["layout"] = profile.layout | {"order": order}
            yield step
            yield {"type": "data.charset", "read": "utf-8"}

    def _processes(self) -> Iterator[Component]:
        return (item for item in self._translation.components.values() if item.type == "process")

    def _is_shared(self) -> bool:
        shapes = (item for process in self._processes() for item in process.body.iter("map"))
        return sum(item.get("mapId") == self._component.id for item in shapes) > 1

    def _is_for_partner(self) -> bool:
        return "start" in self._to.layout and any(
            item.get("shapetype", "").startswith("tradingpartner")
            for process in self._processes()
            if process.name == self._values.process_name
            for item in process.body.iter("shape")
        )
