"""Delays, overlaps and repairs do not change what the targets finally hold."""

from dataclasses import replace
from fnmatch import fnmatch

import pytest

from molecule.definition.process.options import OPTION_NAMES
from tests.adapters.node.deployment_site import REGISTRY
from tests.generated.operator.records import extensions, hazards, player
from tests.generated.operator.records.catalog import NEUTRAL_STEPS
from tests.generated.operator.records.drawing import generate, generate_with_extensions
from tests.generated.operator.records.jobs import Job
from tests.generated.operator.records.pinned_jobs import pinned
from tests.tidy import layers
from tests.tidy.source import ROOT

TRIGGERS_LEFT_OUT = {
    "ftp.watch object.watch sftp.watch": "They need a server; `file.watch` is drawn.",
    "mllp.listen mcp": "They need a peer that speaks their protocol.",
    "odata.watch": "It needs its application.",
    "sql.cdc sql.replicate": "They need a server's log. Replications have their own histories.",
    "process site": "The test node delivers no events of other processes or sites.",
}
OPERATIONS_LEFT_OUT = {
    "data.* pgp.* cache.* table.get queue.get": "They write to no target.",
    "file.list file.read http.download http.paginate sql.describe sql.extract": "They only read.",
    "collect notify signal.send site.send file.move": "They leave no record with a business key.",
    "sync": "It has its own generated histories.",
    "sql.call": "SQLite has no procedures; `sql.execute` is drawn.",
    "sql.write": "The histories of replications cover it.",
    "mllp.send": "It needs a peer; a POST is drawn.",
    "kafka.publish": "It needs a broker; a POST is drawn.",
    "ftp.* object.* sftp.*": "They need a server; local files are drawn.",
    "odata.*": "They need their application.",
}
OPTIONS_LEFT_OUT = {
    "hold_for fast_failover isolation crash_budget placement share": "They need several workers.",
    "timeout expires deadline retain": "They give a delay consequences by design.",
    "runs_at": "It needs a hub.",
    "durability": "A volatile execution may be lost by design.",
    "on_dead_letter": "`hold_key` stops a record until a person acts.",
    "missing_fields optional_fields": "No generated source loses a field.",
}


def _types(value):
    if isinstance(value, dict):
        return {value.get("type")} | _types(list(value.values()))
    return set().union(*map(_types, value)) if isinstance(value, list) else set()


def test_every_trigger_operation_and_option_is_drawn_or_has_a_reason():
    processes = [one for seed in range(300) for one in generate(seed).processes()]
    drawn = _types(processes) | {name for one in processes for name in one.get("options", ())}
    # A connector on the SDK alone is like an extension, and has the conformance tests instead.
    rules = layers.read((ROOT / layers.PAGE).read_text("utf-8"))
    core = [
        one for one in REGISTRY.components() if not rules.sdk_only_connector(one.build.__module__)
    ]
    triggers = [one.type for one in core if one.kind == "trigger"]
    operations = [one.type for one in core if one.kind == "operation"]
    for registered, reasons in (
        (triggers, TRIGGERS_LEFT_OUT),
        (operations, OPERATIONS_LEFT_OUT),
        (OPTION_NAMES, OPTIONS_LEFT_OUT),
    ):
        patterns = " ".join(reasons).split()
        left_out = {name for name in registered if any(fnmatch(name, one) for one in patterns)}
        assert set(registered) - drawn == left_out


@pytest.mark.parametrize(
    ("write", "options", "kind"),
    [("put", {"overlap": "allow"}, "outdated"), ("pay", {}, "repeated")],
)
async def test_a_job_without_a_guarantee_is_found(write, options, kind):
    changes = tuple((0, price, 0) for price in range(1, 9))
    events = (("change", changes), ("resend", (0,)))
    problem = await player.check(Job("webhook", (write,), options=options, events=events))
    assert problem.startswith(kind)


def _prices(*prices):
    """Return the events that give one record these prices in one input, and let it run."""
    return ("change", tuple((0, price, 0) for price in prices)), ("wait", 0)


_REFUSE_2, _ACCEPT = ("refuse_price", ("mirror", 2)), ("refuse", ())
_OLD_FAILURE = (_REFUSE_2, *_prices(1, 2), _ACCEPT, ("days", 3))
FOUND = {
    "a retry's new read behind diff is the newest": Job(
        "submissions",
        ("mirror",),
        "diff",
        events=(_REFUSE_2, *_prices(2), *_prices(1), _ACCEPT, ("retry", 0), *_prices(3)),
    ),
    "an old file is put back": Job(
        "files", ("mirror",), events=(*_OLD_FAILURE, *_prices(3), ("put_back", 0))
    ),
    "a returned file that dispatches is mapped again": pinned(2165),
    "a later run has created the record of a stored row": pinned(998),
    "old lines are put back": Job(
        "file lines", ("mirror",), events=(*_OLD_FAILURE, *_prices(3), ("put_back", 0))
    ),
    "the newest lines are put back": Job(
        "file lines", ("mirror",), events=(*_OLD_FAILURE, ("put_back", 0))
    ),
    "an unused lookup": Job(
        "lists", ("mirror",), neutral=(("lookup", 0),), events=(*_OLD_FAILURE, *_prices(3))
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", FOUND)
async def test_a_found_history_holds_without_a_question(name):
    async with player.player_of(FOUND[name]) as one:
        for event in (("redeploy", 0), *FOUND[name].events, ("finish", 0)):
            await one.play(*event)
        assert not one.questions


@pytest.mark.slow
async def test_a_publisher_does_not_overtake_an_earlier_list():
    assert await player.check(pinned(2780)) is None


async def test_a_new_read_is_the_newest_even_if_its_rows_may_depend_on_the_input(monkeypatch):
    fields = NEUTRAL_STEPS["map"]["to"] | {"price": "$trigger.is_free ? 0 : price"}
    monkeypatch.setitem(NEUTRAL_STEPS, "map", {"type": "map", "to": fields})
    job = replace(FOUND["a retry's new read behind diff is the newest"], neutral=(("map", 0),))
    assert await player.check(job) is None


@pytest.mark.slow
@pytest.mark.parametrize("on_error", ["dead_letter", "fail_document"])
async def test_a_corrected_mapping_reaches_a_record_that_was_redriven(on_error):
    events = (("mistake", 0), ("refuse", ("put", (0,))), *_prices(1), _ACCEPT, ("redrive", 0))
    job = Job("webhook", ("put",), has_mapping=True, on_error=on_error, events=events)
    assert await player.check(job) is None


@pytest.mark.slow
@pytest.mark.parametrize("turns", range(6, 18))
async def test_a_retry_keeps_the_dead_letters_of_a_cancelled_load_with_a_bookmark(turns):
    events = (("refuse", ("children", (0,))), ("change", ((0, 1, 0),)), ("run", turns))
    events += (("cancel", 0), _ACCEPT, ("retry", 0))
    job = Job("schedule", ("children",), poll="bookmark", on_error="dead_letter", events=events)
    assert await player.check(job) is None


@pytest.mark.slow
@pytest.mark.parametrize("write", ["pay", "ledger"])
async def test_an_empty_run_does_not_hide_the_one_that_sent_a_dead_letters_row(write):
    polls = (("poll", 0), ("wait", 0)) * 2
    events = (("refuse", (write, (0,))), *_prices(1), _ACCEPT, *polls, ("redrive", 0))
    job = Job("schedule", (write,), "unpaid", changes="new", on_error="dead_letter", events=events)
    assert await player.check(job) is None


@pytest.mark.slow
async def test_a_question_about_an_input_that_cannot_be_compared_names_its_record():
    assert await player.check(pinned(3429)) is None


@pytest.mark.slow
async def test_a_batch_is_repaired_on_another_version():
    assert await player.check(pinned(38)) is None


@pytest.mark.parametrize("seed", [1126, 2101, 2430, 2841])
async def test_a_question_after_a_doubt_or_a_cancellation_names_its_record(seed):
    assert await player.check(pinned(seed)) is None


@pytest.mark.slow
@pytest.mark.parametrize("answer", ["fail", "cancel"])
async def test_a_question_after_an_abandoned_doubt_names_its_record(answer):
    events = (("lose_responses", ((0,), False, False)), ("change", ((0, 1, 0), (1, 1, 0))))
    events += (("answer", answer),)
    job = Job("submissions", ("pay",), "diff", changes="new", events=events, hazard="doubts")
    assert await player.check(job) is None


@pytest.mark.slow
async def test_a_question_names_the_record_whose_dispatched_doubt_was_abandoned():
    events = (("lose_responses", ((3,), False, True)), ("change", ((1, 3, 1), (3, 1, 0))))
    job = Job("schedule", ("invoice",), "unpaid", changes="new", block="dispatch and wait")
    job = replace(job, events=(*events, ("answer", "fail")), hazard="doubts")
    assert await player.check(job) is None


@pytest.mark.slow
async def test_a_repair_looks_again_before_a_plug_in_creates_a_record():
    events = (("refuse", ("customers", (0,))), *_prices(1), *_prices(2))
    job = Job("submissions", ("customers",), "all", block="dispatch and wait", events=events)
    assert await player.check(replace(job, has_plug_ins=True)) is None


@pytest.mark.slow
async def test_a_resume_does_not_create_what_a_waiting_run_creates_first():
    events = (
        ("refuse", ("customers", (0,))),
        *_prices(1),
        ("pause", 0),
        ("poll", 0),
        ("resume", 0),
    )
    job = Job("submissions", ("customers",), "all", events=events, has_plug_ins=True)
    assert await player.check(job) is None


@pytest.mark.slow
async def test_a_second_writer_without_a_source_version_is_found():
    events = (("pause", 0), *_prices(1), ("change_elsewhere", ((0, 2, 0),)), ("wait", 0))
    job = Job("webhook", ("mirror",), events=events, hazard="second_writer")
    assert await player.check(job) is None
    assert (await player.check(replace(job, omitted=("source_version",)))).startswith("outdated")


@pytest.mark.slow
async def test_runs_that_share_a_decision_take_turns_despite_a_plug_in():
    events = (*_prices(2, 2, 2), *(("poll", 0), ("wait", 0)) * 4)
    job = Job("submissions", ("invoice", "customers"), "all", changes="new", events=events)
    assert await player.check(replace(job, hazard="approvals", has_plug_ins=True)) is None


@pytest.mark.slow
def test_every_drawn_connector_comes_from_the_installed_distribution():
    processes = [one for seed in range(200) for one in generate_with_extensions(seed).processes()]
    drawn = _types(processes)
    with extensions.installed():
        used = [one for one in REGISTRY.components() if one.type in drawn]
        modules = {one.build.__module__ for one in used if one.connector in REGISTRY.connectors}
        assert {name.partition(".")[0] for name in modules} == {extensions.PACKAGE}
    assert REGISTRY.step("sql.query").build.__module__.startswith("molecule.")


@pytest.mark.slow
@pytest.mark.parametrize("reader", ["set-trigger", "plug-in-trigger"])
async def test_an_unused_trigger_and_a_plug_in_do_not_create_a_record_twice(reader):
    events = (("pause", 0), ("change", ((0, 1, 0), (1, 1, 0))), ("poll", 0), ("poll", 0))
    job = Job("submissions", ("customers",), "all", changes="new", events=events)
    job = replace(job, neutral=((reader, 0),), has_plug_ins=True, has_extensions=True)
    assert await player.check(job) is None


def test_every_hazard_is_drawn():
    assert {generate(seed).hazard for seed in range(30)} == {"", *hazards.NAMES}


@pytest.mark.slow
async def test_after_a_restore_a_dispatch_behind_dedup_pays_nothing_twice():
    events = (("back_up", 0), ("change", ((3, 2, 0), (1, 1, 0))), ("wait", 0), ("restore", 3))
    job = Job("lists", ("pay",), has_dedup=True, block="dispatch and wait", events=events)
    assert await player.check(replace(job, hazard="restores", has_verify=True)) is None


@pytest.mark.slow
async def test_a_statement_with_a_record_key_lets_later_runs_pass_a_doubt():
    events = (("outage", 1), ("lose_responses", ((1, 3), False, False)))
    events += (("change", ((3, 3, 2), (0, 3, 0))), ("wait", 0), ("change", ((3, 1, 1),)))
    job = Job("submissions", ("custom", "invoice"), "all", seed=495, events=events, hazard="doubts")
    assert await player.check(job) is None
