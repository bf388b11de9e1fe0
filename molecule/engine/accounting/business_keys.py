"""Record the origin and the business keys of documents.

A key is taken from the first list that has it: the input, or else the output of a step. Later steps
may give the same field another meaning, so they are not searched. The journal states whether
records can enter in another way, because an erasure must then read the execution's data.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import groupby
from typing import Any

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import ALL_RECORDS, Heading, Kind, Mark, key_digests
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import StepFlow
from molecule.engine.accounting import entries
from molecule.engine.state.run_state import Run
from molecule.expression.expression import Expression
from molecule.expression.field_usage import field_usage
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.records.tally import Role

Key = Expression | str
"""The expression for a business key, or the name of the field that holds it."""


def record_input(run: Run) -> None:
    """Record the execution's input."""
    ledger = run.ledger
    start = ledger.flow.steps.get(run.facts.begins_at)
    head = Heading(Kind.INPUT, "", (), run.now_ms, system=ledger.flow.trigger)
    if start is not None:
        head = entries.heading(run, start, Kind.REDRIVEN)

    def work() -> None:
        for part in entries.parts(run, run.inputs):
            ids, sources = entries.ids_of(part), list(map(_source, _properties(part)))
            for name, group in groupby(enumerate(sources), lambda pair: pair[1][0]):
                indexes = [index for index, _ in group]
                lines = [sources[index][1] for index in indexes]
                rows = lines if any(lines) else ()
                entries.write(run, replace(head, detail=name), ids.take(indexes), rows=rows)
        _record_keys(run, Heading(Kind.KEYS, "", head.via), _wanted(run, None), run.inputs)

    entries.defer(run, run.inputs, work)


def record_output(run: Run, flow: StepFlow, items: Sequence[Document]) -> None:
    """Record the keys that first appear in a step's output."""
    if items and _wanted(run, flow):
        head = Heading(Kind.KEYS, flow.facts.path, flow.via_after)
        entries.defer(run, items, lambda: _record_keys(run, head, _wanted(run, flow), items))


def record_row_numbers(run: Run, flow: StepFlow, items: Sequence[Document]) -> None:
    """Record the positions of rows that have received the ids of an earlier read."""
    head = Heading(Kind.NUMBERED, flow.facts.path, flow.via_after)

    def work() -> None:
        counts: Counter[str] = Counter()
        for ids in entries.id_lists(run, items):
            rows: list[int] = []
            for parent, group in groupby(ids, lambda name: name.rpartition(".")[0]):
                before = counts[parent]
                counts[parent] += len(list(group))
                rows += range(before + 1, counts[parent] + 1)
            entries.write(run, head, ids, rows=rows)

    entries.defer(run, items, work)


def record_pieces(run: Run, flow: StepFlow, items: Sequence[Document]) -> None:
    """Record the documents that were split from combined ones, and the keys that they repeat."""
    head = Heading(Kind.KEYS, flow.facts.path, flow.via_after, marks=Mark.PIECES.value)

    def work() -> None:
        new = _wanted(run, flow)
        known = {name: one for name, one in _wanted(run, None).items() if name not in new}
        for part in entries.parts(run, items):
            ids = entries.ids_of(part)
            keys = {name: keys_of(run, one, part) for name, one in known.items()}
            repeated = ",".join(name for name, (_, texts) in keys.items() if texts)
            entries.write(run, replace(head, system=repeated), ids)
            for name, (own, texts) in keys.items():
                entries.write(run, replace(head, detail=name), own, keys=key_digests(name, texts))

    entries.defer(run, items, work)


def keys_of(run: Run, key: Key, part: Rows | list[Document]) -> tuple[IdList, list[str]]:
    """Return the documents that have a key, and their keys."""
    if isinstance(key, str):
        documents = part.documents() if isinstance(part, Rows) else part
        return _texts(entries.ids_of(part), [(one.fields or {}).get(key) for one in documents])
    names = Names(
        execution=run.bound_execution,
        environment=run.bound_environment,
        now_ms=run.facts.submitted_at_ms,
        seed=run.facts.seed,
    )
    return _texts(entries.ids_of(part), _evaluate(key, part, names))


@lru_cache(maxsize=4_096)
def _copied_field(source: str) -> str:
    path = field_usage(source).copied
    return str(path.steps[-1]) if path and path.steps else ""


def field_link(key: Key) -> dict[str, str] | None:
    """Return the `link` that names the field of a key, unless the key is computed."""
    name = key if isinstance(key, str) else _copied_field(key.source)
    return {"field": name} if name else None


def _is_only_list(run: Run, step: str) -> bool:
    """Return whether all data enters through this step's output, or the reads that lead to it."""
    flows, state = run.ledger.flow.steps, run.process.definition.state
    leading = {step, *flows[step].upstream} if step else ()
    return not (state and state.persistent) and all(
        path in leading and flow.facts.role == Role.SOURCE
        for path, flow in flows.items()
        if flow.adds_data
    )


def _wanted(run: Run, flow: StepFlow | None) -> Mapping[str, Expression]:
    track, keyed = run.process.definition.options.track, run.ledger.keyed
    return {
        name: expression
        for name, expression in (track.items.items() if track else ())
        if flow is None or flow.upstream.isdisjoint(keyed.get(name, ()))
    }


def _record_keys(
    run: Run, head: Heading, wanted: Mapping[str, Expression], items: Sequence[Document]
) -> None:
    ledger = run.ledger
    for part in entries.parts(run, items) if wanted else ():
        keys = {name: keys_of(run, one, part) for name, one in wanted.items()}
        if (
            ledger.journal is not None
            and not (head.step or head.marks)
            and ledger.inputs == 1
            and not run.is_redrive
            and run.process.definition.sync_step is None
        ):
            is_opaque = any(flow.is_opaque for flow in ledger.flow.steps.values())
            ledger.journal.is_one_record = not is_opaque and all(one for _, one in keys.values())
        for name, (own, texts) in keys.items():
            if texts and head.step not in ledger.keyed.setdefault(name, []):
                ledger.keyed[name].append(head.step)
            named = replace(head, detail=name, system=ALL_RECORDS, link=field_link(wanted[name]))
            if not _is_only_list(run, head.step):
                named.system = ""
            entries.write(run, named, own, keys=key_digests(name, texts))
        absent = {name: wanted[name] for name, (_, texts) in keys.items() if not texts}
        if absent and not head.marks and (members := _array_items(run, head, part)):
            _record_keys(run, replace(head, marks=Mark.BY_POSITION.value), absent, members)


def _array_items(run: Run, head: Heading, part: Rows | list[Document]) -> list[Document]:
    """Return the items of documents that are arrays, unless a later step may split them."""
    later = (flow for flow in run.ledger.flow.steps.values() if head.step in flow.upstream)
    if (isinstance(part, Rows) and part.names) or any(one.via_after != one.via for one in later):
        return []
    documents = part.documents() if isinstance(part, Rows) else part
    arrays = (document for document in documents if type(document.value) is list)
    return [array.child(*item) for array in arrays for item in enumerate(array.value)]


def _evaluate(expression: Expression, part: Rows | list[Document], names: Names) -> list[Any]:
    """Return each document's key. `a & "-" & b` has a value even without its fields."""
    needed = set(expression.usage.required)
    if isinstance(part, Rows) and part.names:
        if needed and needed.isdisjoint(part.names):
            return []
        return expression.over(part, part.properties, names.with_properties(part.properties)).values
    values: list[Any] = []
    for document in part.documents() if isinstance(part, Rows) else part:
        own = names.with_properties(document.properties) if expression.reads_properties else names
        try:
            is_absent = needed and needed.isdisjoint(document.fields or ())
            values.append(None if is_absent else expression.value(document, own))
        except StepError:
            values.append(None)
    return values


def _texts(ids: IdList, values: list[Any]) -> tuple[IdList, list[str]]:
    """Return the documents whose key is a string or a number, and their keys."""
    if set(map(type, values)) == {str}:
        return ids, values
    indexes = [at for at, value in enumerate(values) if isinstance(value, str | int | float)]
    return ids.take(indexes), [str(values[at]) for at in indexes]


def _properties(part: Rows | list[Document]) -> list[Mapping[str, Any]]:
    if not isinstance(part, Rows):
        return [document.properties for document in part]
    return [own for _, own in part.own.values] if part.own else [part.properties] * len(part)


def _source(properties: Mapping[str, Any]) -> tuple[str, int]:
    """Return the file or message of an input, and its line or 0."""
    facts = properties.get(TRIGGER_PROPERTY)
    if not isinstance(facts, dict):
        return "", 0
    if "file" in facts:
        name = f"{facts['file']}/{facts['member']}" if "member" in facts else str(facts["file"])
        return name, facts["line"] if type(facts.get("line")) is int else 0
    if isinstance(message := facts.get("message"), dict) and "id" in message:
        return f"message {message['id']}", 0
    return next(
        (f"{name} {facts[name]}" for name in ("queue", "site", "table") if name in facts), ""
    ), 0
