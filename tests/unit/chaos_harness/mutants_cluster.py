"""Mutants of I6 to I9: copies, registers, recovery and leaks."""

from molecule.chaos.history import records as r
from molecule.chaos.history.external_records import Lost
from molecule.chaos.history.record_base import Record
from molecule.chaos.history.records import Outcome
from molecule.model.runtime.execution_states import ExecutionState
from tests.unit.chaos_harness.history_edits import Edit, first, require
from tests.unit.chaos_harness.mutants import Mutants
from tests.unit.chaos_harness.run_builder import log_index
from tests.unit.chaos_harness.valid_histories import FINAL_US

MUTANTS = Mutants()
COMPLETED, FAILED, CANCELLED = (
    ExecutionState.COMPLETED,
    ExecutionState.FAILED,
    ExecutionState.CANCELLED,
)


# --- I6 -------------------------------------------------------------------


@MUTANTS.of("I6", "two leaders in one term")
def two_leaders_in_one_term(edit: Edit) -> str:
    edit.add(r.Led, at_us=220_000, node="n1", term=4, epoch=5)
    return "n1"


@MUTANTS.of("I6", "two leaders in one epoch")
def two_leaders_in_one_epoch(edit: Edit) -> str:
    edit.add(r.Led, at_us=220_000, node="n1", term=5, epoch=4)
    return "n1"


@MUTANTS.of("I6", "an epoch was issued twice")
def epoch_minted_again_by_its_own_leader(edit: Edit) -> str:
    edit.add(r.Led, at_us=220_000, node="n3", term=5, epoch=4)
    return "n3"


@MUTANTS.of("I6", "a newer epoch has an older term")
def epoch_minted_in_an_older_term(edit: Edit) -> str:
    edit.add(r.Led, at_us=220_000, node="n1", term=3, epoch=7)
    return "n1"


@MUTANTS.of("I6", "two votes in one term")
def two_votes_in_one_term(edit: Edit) -> str:
    edit.add(r.Voted, at_us=111_000, node="n1", term=2, candidate="n3")
    return "n1"


@MUTANTS.of("I6", "applied prefixes differ")
def replicas_differ(edit: Edit) -> str:
    applied = edit.good.each(r.Applied)[-1]
    edit.change(applied, digest="another hash")
    return applied.node


@MUTANTS.of("I6", "timelines differ")
def another_story_on_another_node(edit: Edit) -> str:
    timeline = edit.good.each(r.Timeline)[-1]
    edit.change(timeline, rows=timeline.rows[:-1])
    return timeline.execution


@MUTANTS.of("I6", "an acknowledged log entry was not durable")
def promised_and_not_on_disk(edit: Edit) -> str:
    restarted = edit.good.each(r.Restarted)[0]
    edit.change(restarted, index=7)
    return restarted.node


@MUTANTS.of("I6", "an acknowledged log entry was not durable")
def taken_back_by_no_leader(edit: Edit) -> str:
    edit.drop(r.Cut)
    return "n1"


@MUTANTS.of("I6", "an applied entry was truncated")
def applied_entry_cut(edit: Edit) -> str:
    cut = edit.good.each(r.Cut)[0]
    edit.change(cut, index=10)
    return cut.node


# --- I7 -------------------------------------------------------------------


@MUTANTS.of("I7", "a register is not linearizable")
def stale_read_after_an_acknowledged_write(edit: Edit) -> str:
    name, operations = edit.register()
    last = operations[-1].answered.value
    old = first(
        one.ask.value
        for one in operations
        if isinstance(one.ask, r.Write) and one.ask.value not in {None, last}
    )
    edit.ask(r.Read(register_name=name), at_us=FINAL_US - 9, outcome=Outcome.OK, value=old)
    return name


@MUTANTS.of("I7", "a register is not linearizable")
def acknowledged_write_lost(edit: Edit) -> str:
    name, operations = edit.register()
    last = operations[-1].answered.value
    write = r.Write(register_name=name, value=9001)
    edit.ask(write, at_us=FINAL_US - 19, outcome=Outcome.OK)
    edit.ask(r.Read(register_name=name), at_us=FINAL_US - 9, outcome=Outcome.OK, value=last)
    return name


@MUTANTS.of("I7", "a register is not linearizable")
def two_swaps_won(edit: Edit) -> str:
    name, operations = edit.register()
    last = operations[-1].answered.value
    for number in (1, 2):
        swap = r.Swap(register_name=name, expected=last, value=9000 + number)
        edit.ask(swap, at_us=FINAL_US - 30 + 5 * number, outcome=Outcome.OK, matched=True)
    return name


@MUTANTS.of("I7", "a register is not linearizable")
def refused_write_is_read(edit: Edit) -> str:
    name, _ = edit.register()
    refused = r.Write(register_name=name, value=9009)
    edit.ask(refused, at_us=FINAL_US - 19, outcome=Outcome.REFUSED, code="no_leader")
    edit.ask(r.Read(register_name=name), at_us=FINAL_US - 9, outcome=Outcome.OK, value=9009)
    return name


# --- I8 -------------------------------------------------------------------


@MUTANTS.of("I8", "a node does not respond")
def node_silent_after_the_last_fault(edit: Edit) -> str:
    probed = edit.good.each(r.Probed)[1]
    edit.change(probed, answered=False)
    return probed.node


@MUTANTS.of("I8", "a node does not respond")
def node_answered_only_before_the_last_fault(edit: Edit) -> str:
    edit.drop(r.Probed, lambda one: one.node == "n3")
    edit.add(r.Probed, at_us=30_000, node="n3", answered=True)
    return "n3"


@MUTANTS.of("I8", "the backlog has not drained")
def backlog_left(edit: Edit) -> str:
    probed = edit.good.each(r.Probed)[0]
    edit.change(probed, backlog=3)
    return probed.node


@MUTANTS.of("I8", "no submission was accepted after a fault")
def cluster_takes_nothing_any_more(edit: Edit) -> str:
    fault = edit.good.faults[-1]
    require(fault.ended is not None)
    late = {
        one.invoked.operation
        for _, one in edit.good.submissions
        if fault.ended is not None and one.invoked.at_us >= fault.ended.at_us
    }
    edit.change_each(
        r.Answered,
        lambda one: one.operation in late,
        lambda one: one.model_copy(update={"outcome": Outcome.UNKNOWN, "execution": ""}),
    )
    return str(fault.began.fault)


@MUTANTS.of("I8", "recovery took too long")
def recovery_over_its_bound(edit: Edit) -> str:
    bounds = edit.good.header.bounds.model_copy(update={"recovery_ms_max": 0})
    edit.change(edit.good.header, bounds=bounds)
    return "1"


@MUTANTS.of("I8", "an outage lasted too long")
def leader_missed_for_long(edit: Edit) -> str:
    fault = edit.good.faults[0]
    require(fault.ended is not None)
    # Nothing is asked for between the fault and the next one, which comes late.
    edit.change_each(Record, lambda one: one.at_us > 100_500, _later)
    return "1"


def _later(record: Record) -> Record:
    return record.model_copy(update={"at_us": record.at_us + 2_100_000})


@MUTANTS.of("I8", "a healthy node was declared lost")
def idle_node_called_lost_before_any_fault(edit: Edit) -> str:
    edit.add(Lost, at_us=FINAL_US, node="n2", index=log_index(10_000), reason="lease_expired")
    return "n2"


@MUTANTS.of("I8", "a healthy node was declared lost")
def node_called_lost_because_another_was_killed(edit: Edit) -> str:
    edit.add(Lost, at_us=FINAL_US, node="n3", index=log_index(130_000), reason="lease_expired")
    return "n3"


@MUTANTS.of("I8", "a healthy node was declared lost")
def work_taken_from_a_healthy_node(edit: Edit) -> str:
    execution, taken = first(
        (timeline.execution, row)
        for timeline in edit.good.timelines.values()
        for row in timeline.rows
        if row.kind == "pending" and row.index < log_index(20_000)
    )
    expired = taken.model_copy(update={"facts": {"reason": "lease_expired"}})
    edit.rows(execution, lambda row: [expired if row == taken else row])
    return taken.node


# --- I9 -------------------------------------------------------------------


def grown(edit: Edit, **more: int) -> str:
    """A node uses more at the end than its base and the bound."""
    kind: type[r.Measured | r.Stored] = r.Stored if "disk_bytes" in more else r.Measured
    measured = first(one for one in edit.good.each(kind) if one.moment == "end")
    edit.change(
        measured, **{name: getattr(measured, name) + number for name, number in more.items()}
    )
    return str(measured.node)


@MUTANTS.of("I9", "memory did not return to the baseline")
def memory_leaked(edit: Edit) -> str:
    return grown(edit, memory_bytes=200 * 2**20)


@MUTANTS.of("I9", "descriptors did not return to the baseline")
def descriptors_leaked(edit: Edit) -> str:
    return grown(edit, descriptors=50)


@MUTANTS.of("I9", "tasks did not return to the baseline")
def tasks_leaked(edit: Edit) -> str:
    return grown(edit, tasks=30)


@MUTANTS.of("I9", "disk did not return to the baseline")
def disk_not_given_back(edit: Edit) -> str:
    return grown(edit, disk_bytes=2 * 2**30)


@MUTANTS.of("I9", "the canary secret leaked")
def secret_in_a_log(edit: Edit) -> str:
    searched = edit.good.each(r.Searched)[0]
    edit.change(searched, found=("line 12",))
    return searched.artefact
