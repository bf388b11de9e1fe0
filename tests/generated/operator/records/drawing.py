"""Draw a job whose right result follows from its input alone, and a history that disturbs it."""

from dataclasses import replace

from tests.generated.operator.plans import COMMANDS, Draw
from tests.generated.operator.records import catalog, hazards
from tests.generated.operator.records.catalog import FEEDS, RECORDS, WRITES
from tests.generated.operator.records.jobs import Job

_OWN_FEEDS = [name for name in FEEDS if name != "schedule" and name not in catalog.BROKERS]


def generate(seed, without=()):
    """Return the job of a seed. `without` names hazards, step fields or blocks."""
    draw = Draw(seed)
    poll = draw.choice(list(catalog.POLLS)) if draw.random() < 0.45 else ""
    pushed = [*_OWN_FEEDS, "webhook", "files", *draw.some(list(catalog.BROKERS), 3)]
    feed = draw.choice(("submissions", "schedule") if poll else pushed)
    rare = Draw(f"hazard {seed}")
    has_hazard = seed % 3 != 2 and "once_per" not in without
    hazard = hazards.choose(rare, without) if has_hazard else ""
    feed, poll = hazards.feed_for(rare, hazard, feed, poll)
    pays = poll == "unpaid" or draw.random() < 0.45
    # Without `once_per`, these polls have no way to pay once.
    pays &= not ("once_per" in without and poll in ("all", "cursor", "bookmark"))
    while True:
        job = _job(draw, feed, poll)
        used = {job.block, *(WRITES[name].needs for name in job.writes)}
        is_wanted = hazards.allows(hazard, job) if hazard else job.has_effects == pays
        if is_wanted and used.isdisjoint(without) and is_well_defined(job):
            job = hazards.equipped(rare, hazard, job, without) if hazard else job
            job = replace(job, has_transactions=seed % 7 == 3 and "transaction" not in without)
            if seed % 13 == 6 and job.on_error:
                job = replace(job, on_error="fail")
            return replace(job, seed=seed, events=tuple(_events(draw, job)))


def generate_with_extensions(seed, without=()):
    """Return the job of a seed with installed connectors, and a step that reads `$trigger`."""
    job, draw = generate(seed, without), Draw(f"extensions {seed}")
    names = draw.some([one for one in catalog.TRIGGER_READERS if one not in without], 1)
    readers = tuple((name, draw.choice((-1, 0, 0, 1))) for name in names)
    return replace(job, has_extensions=True, neutral=job.neutral + readers)


def _job(draw, feed, poll):
    writes = draw.some(list(WRITES), 1, 1, 2)
    neutral = draw.some(list(catalog.NEUTRAL_STEPS), 0, 1, 2)
    options = draw.some(list(catalog.OPTIONS), 0, 0, 1, 2)
    return Job(
        feed,
        writes,
        poll,
        changes=draw.choice(("updates", "deletes", "partial", "new")),
        has_dedup=not poll and draw.random() < 0.2,
        has_mapping=draw.random() < 0.25,
        on_error=draw.choice(("", "", "dead_letter", "fail_document")),
        block=draw.choice(list(catalog.BLOCKS)) if draw.random() < 0.5 else "",
        neutral=tuple((name, draw.choice((0, 0, 1))) for name in neutral),
        options={name: draw.choice(catalog.OPTIONS[name]) for name in options},
        batch_rows=draw.choice((2, 1000, 1000)),
    )


def is_well_defined(job):
    """Return False if the job's author has not asked for the result that the model expects."""
    states = [WRITES[name] for name in job.writes if not WRITES[name].counted_by]
    has_keyless_effect = bool({"pay", "ledger"}.intersection(job.writes))
    is_single = not job.poll and not FEEDS[job.feed].sends_lists
    is_serial = job.options.get("concurrency") == {"by": "id"}
    allows_overlap = "limit" in job.options.get("concurrency", {})
    # Each pair is a condition and what it requires.
    rules = (
        (job.poll == "unpaid", job.has_effects),
        (job.hazard, hazards.allows(job.hazard, job)),
        (job.hazard == "restores" and job.has_effects, job.has_verify),
        (job.has_receipts, "invoice" in job.writes),
        (job.changes == "deletes", states and all(one.delete for one in states)),
        (job.changes == "partial", states and all(one.merges for one in states)),
        # A table row and a `map` have every field.
        (job.changes == "partial", not job.poll and job.trigger["type"] != "sql.watch"),
        (job.changes == "partial", not job.has_mapping and "map" not in dict(job.neutral)),
        (job.changes == "new", job.has_effects or "customers" in job.writes),
        # A poll misses a version that is replaced between two runs.
        (job.poll == "unpaid" or (job.poll and has_keyless_effect), job.changes == "new"),
        # These polls output a row again by design.
        (job.poll in ("all", "cursor", "bookmark"), not has_keyless_effect),
        (job.relies_on_mark, job.block == "foreach" and len(job.writes) == 1),
        # Two lookups for one record would both find nothing.
        ("customers" in job.writes, (job.poll or is_serial) and job.block != "dispatch"),
        (is_serial, is_single),
        # An explicit limit above one asks for overlapping runs, which only a key makes safe.
        (job.relies_on_mark or "customers" in job.writes, not allows_overlap),
        # These discard an input, which only a poll gets again.
        (job.block.startswith("try") or job.options.get("overlap") == "skip", job.poll),
        # The product refuses these combinations.
        ("overlap" in job.options, "concurrency" not in job.options),
        (job.options.get("failover") == "restart", not job.has_effects and job.poll != "bookmark"),
        (job.options.get("failover") == "restart", "customers" not in job.writes),
    )
    return all(required for condition, required in rules if condition)


def _events(draw, job):
    # `--repeat` would also repeat an effect, and stored progress would hide the rows.
    is_corrected = job.has_mapping and not job.has_effects and "customers" not in job.writes
    is_corrected &= job.poll in ("", "all") and not job.has_dedup
    if is_corrected:
        yield "mistake", 0
    for _ in range(draw.randint(2, 4)):
        yield from _disturbances(draw, job)
        yield from hazards.before_change(draw, job)
        yield "change", tuple(_change(draw) for _ in range(draw.randint(1, 3)))
        yield draw.choice((("run", draw.randint(0, 8)), ("run", draw.randint(0, 30)), ("wait", 0)))
        yield from hazards.after_change(draw, job, lambda: _change(draw))
        yield from _repetitions(draw, job)
        if not job.relies_on_mark:
            yield from draw.rarely(("cancel", draw.randrange(100)))
        yield from draw.some((("refuse", ("", ())), ("unpause", 0)), 0, 1, 2)
        yield from draw.rarely(("redeploy", 0))
        for command in draw.some(COMMANDS, 0, 0, 1, 2):
            yield from [(command, draw.randrange(100))] * draw.randint(1, 2)


def _change(draw):
    """Return a record, its new price, and which variation of the job's changes applies."""
    return draw.choice(RECORDS), draw.randint(1, 3), draw.randrange(3)


def _disturbances(draw, job):
    targets = job.writes + ("source",) * (job.poll == "unpaid" and job.has_keys)
    if draw.random() < 0.6:
        yield "refuse", (draw.choice(targets), draw.some(RECORDS, 1, 2, 4))
    elif draw.random() < 0.4:
        yield "refuse_price", (draw.choice(job.writes), draw.randint(1, 3))
    yield from draw.rarely(("pause", 0))
    yield from draw.rarely(("outage", draw.randint(1, 8)))
    yield from draw.rarely(("crash", draw.some(range(8), 1, 2)))


def _repetitions(draw, job):
    if job.has_keys:
        yield from draw.rarely(("days", 3))
    if job.poll:
        yield from [("poll", 0), ("run", draw.randint(0, 20))] * draw.choice((0, 0, 1, 2))
    elif job.has_keys and draw.random() < 0.4:
        yield "resend", draw.some(RECORDS, 1, 2)
    if job.trigger["type"] == "file.watch" and draw.random() < 0.5:
        yield "put_back", 0
