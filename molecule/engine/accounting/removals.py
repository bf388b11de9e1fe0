"""Account for the records that `diff` outputs because its input no longer has them."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import takewhile

from molecule.data.record_journal.journal import Heading, Kind, Mark, key_digests
from molecule.data.rows.row_batches import Rows
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import StepFlow, StepNode
from molecule.engine.accounting import business_keys, entries
from molecule.engine.accounting.business_keys import Key
from molecule.engine.state.run_state import Run
from molecule.expression.field_usage import field_usage
from molecule.model.document import Document, count_documents
from molecule.model.records.tally import Role


def account(run: Run, flow: StepFlow, received: int, changes: Sequence[Document]) -> None:
    """Count the unchanged and the removed records, and record the keys of the removed ones."""
    path = flow.facts.path
    head = Heading(Kind.KEYS, path, flow.via_after, run.now_ms, Mark.REMOVED.value, "diff")

    def work() -> None:
        count, keys = 0, _keys(run, flow) if run.ledger.journal is not None else {}
        for records in _removed_records(run, changes):
            count += len(records)
            for name, key in keys.items():
                ids, texts = business_keys.keys_of(run, key, records)
                named = replace(head, detail=name, link=business_keys.field_link(key))
                entries.write(run, named, ids, keys=key_digests(name, texts))
        added = max(count, count_documents(changes) - received)
        run.ledger.count(path, "added", added)
        run.ledger.count(path, "removed", received + added - count_documents(changes))

    entries.defer(run, changes, work)


def _removed_records(run: Run, changes: Sequence[Document]) -> Iterator[list[Document]]:
    """Yield the removed records with the ids of their changes, which come last in the list."""
    for part in entries.parts(run, changes[::-1]):
        if not isinstance(part, Rows):
            backwards = part
        elif _is_removal(part.slice(len(part) - 1, len(part)).documents()[0]):
            backwards = part.documents()[::-1]
        else:
            return
        if removals := list(takewhile(_is_removal, backwards)):
            yield [Document(one.id, one.value.get("before")) for one in reversed(removals)]
        if len(removals) < len(part):
            return


def _is_removal(change: Document) -> bool:
    return (change.fields or {}).get("change") == "removed"


def _keys(run: Run, flow: StepFlow) -> dict[str, Key]:
    """Return each business key that is still in the input of a step."""
    definition, flows, keys = run.process.definition, run.ledger.flow.steps, {}
    earlier = list(step_roles.before(definition.steps, flow.facts.path))
    track = definition.options.track
    for name, tracked in track.items.items() if track else ():
        # An empty list has not shown where its keys are.
        starts = run.ledger.keyed.get(name) or [flow.facts.source]
        key: Key | None = tracked
        for step in (one for one in earlier if one.path in flow.upstream):
            if key is None or flows[step.path].upstream.isdisjoint(starts):
                continue
            if flows[step.path].facts.role == Role.SOURCE:
                key = None
            elif step.capabilities.maps_fields:
                key = _after_map(key, step)
        if key is not None:
            keys[name] = key
    return keys


def _after_map(key: Key, step: StepNode) -> Key | None:
    """Return the same key in the output of a `map`, if there is one."""
    if step.config.is_one_expression("to"):
        return None
    sources = {
        name: one.source.strip() for name, one in step.config.expressions("to").items.items()
    }
    text = key if isinstance(key, str) else key.source.strip()
    merges, fields = step.config.boolean("merge"), field_usage(text).required
    if (fields or merges) and all(
        sources.get(name, name if merges else "") == name for name in fields
    ):
        return key
    forms = [form.format(text) for form in ("{}", "$string({})", "$number({})")]
    copies = (name for name, source in sources.items() if source in forms and name.isidentifier())
    return next(copies, None)
