"""Compare the balance and the record journal of a run with what its targets received."""

from collections import Counter

import orjson

from molecule.data.record_journal.id_lists import descends
from molecule.definition.analysis import step_roles
from molecule.model.codec import payload
from molecule.model.records.tally import Role
from tests.fakes import records
from tests.generated.reference.steps import WRITES


def aspects(case, run, *, is_resumed):
    """Return the mistakes of a run, and the results that all runs of the case must share."""
    is_completed = run.finishes[-1].state == "COMPLETED"
    shared = {"accounting mistakes": list(_journal_mistakes(case, run)) if is_completed else []}
    if records.balance(run).totals.unexplained:
        shared["accounting mistakes"].append(records.balance(run))
    if is_completed and not is_resumed:
        shared["accounting mistakes"] += _count_mistakes(run)
        shared["record outcomes"] = records.outcomes([row["id"] for row in case.rows], run)
    return shared


def _writes(run):
    """Return the step and the document of each distinct write."""
    keys = {key for key, _ in run.target.received}
    return [
        (step, name.partition("~")[0])
        for step, _, name in (key.partition("/")[2].rpartition("/") for key in keys)
    ]


def _count_mistakes(run):
    _, *lines = orjson.loads(run.finishes[-1].tally)
    counted = Counter({facts[0]: raw.get("done", 0) for facts, raw in lines if facts[2] in WRITES})
    written = Counter(step for step, _ in _writes(run))
    is_right = counted >= written if run.process.definition.retries_bodies else counted == written
    return [] if is_right else [("counted", counted, "written", written)]


def _journal_mistakes(case, run):
    steps = run.process.definition.all_steps()
    if run.process.definition.options.track is None:
        return
    combining = {step.path for step in steps if step_roles.combines(step)}
    flows = run.process.definition.flow.steps
    later = {path for path, flow in flows.items() if combining.intersection(flow.via)}
    members = _members(run)
    unclaimed = {pair for pair in _writes(run) if pair[0] in later}
    rejected = [(one.stood_at, one.document.id) for one in run.letters]
    undoing = {path for path, flow in flows.items() if flow.facts.role == Role.UNDO}
    undone = {pair for pair in _writes(run) if pair[0] in undoing}
    expected = {"delivered": set(_writes(run)) - undone, "undone": undone, "rejected": rejected}
    for position, row in enumerate(case.rows):
        name = f"0.{position}" if case.is_read else str(position)
        (journey,) = (one for one in records.trace(row["id"], run) if one.document == name)
        for kind, actual in expected.items():
            events = (
                event
                for event in journey.events
                if event.kind == kind and (kind == "rejected" or event.system in WRITES)
            )
            traced = {(event.step, one) for event in events for one in event.documents}
            own = {pair for pair in actual if pair[0] not in later and descends(pair[1], name)}
            # A combined document has the id of only one of its rows.
            own |= {pair for pair in traced if pair[0] in later and pair in actual}
            if kind != "rejected":
                unclaimed -= traced
            if kind == "delivered":
                own = {pair for pair in own if pair not in members}
                own |= {pair for pair, ids in members.items() if row["id"] in ids}
            if traced != own:
                yield name, kind, traced, own
    is_followed = not any(flow.is_opaque for flow in flows.values())
    if is_followed and (unclaimed := {one for one in unclaimed if "empty" not in one[1]}):
        yield "writes that are in no trace", unclaimed


def _members(run):
    """Return the rows in each written array that directly combines the source's rows."""
    flows, members = run.process.definition.flow.steps, {}
    for key, body in run.target.received:
        step, _, name = key.partition("/")[2].rpartition("/")
        flow, value = flows.get(step), payload.decode_value(body)
        if flow and flow.facts.packer and isinstance(value, list):
            is_direct = all(flows[one].facts.system == "target.source" for one in flow.via[:-1])
            if is_direct and all(isinstance(row, dict) and "id" in row for row in value):
                ids = members.setdefault((step, name.partition("~")[0]), set())
                ids.update(row["id"] for row in value)
    return members
