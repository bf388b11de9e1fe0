"""The processes of a simulated cluster, packaged once and deployed as `apply` would."""

import functools
import hashlib

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.wire.v1 import commands_pb2 as c
from molecule.worker.services import node_requests
from tests.simulation.whole import long_loads, target

ENVIRONMENT = "sim"
_HEAD = "molecule: 2\nprocess: {name}\ntrigger: {{type: manual}}\n"
_RETRY = "    retry: {max: 4, first: 100ms, cap: 400ms}\n"


def _put(step: str, timeout: str = "1s") -> str:
    return f"  - id: {step}\n    type: target.put\n    connection: desk\n    timeout: {timeout}\n"


def _once_step(step: str, *, verified: bool, timeout: str = "1s", below: str = "") -> str:
    """Return the YAML of a `once` step. `below` is its parent path with a trailing slash."""
    text = f"  - id: {step}\n    type: target.tell\n    connection: desk\n    timeout: {timeout}\n"
    if not verified:
        return text
    asks = f"{{id: ask-{step}, type: target.ask, connection: desk, of: {below}{step}}}"
    return (
        text
        + f"    verify:\n      steps: [{asks}]\n"
        + "      done_if: count > 0\n      not_done_if: count = 0\n"
    )


def _inside(steps: str, columns: int) -> str:
    """Indent steps to nest them in a branch."""
    return "".join(" " * columns + line + "\n" for line in steps.splitlines())


def _process(name: str, steps: str, options: str = "") -> str:
    head = _HEAD.format(name=name)
    return head + (f"options: {options}\n" if options else "") + "steps:\n" + steps


POISON = "poison"
TICKS = "ticks"
TICK_MS = 1000
_SCHEDULED = (
    f"molecule: 2\nprocess: {TICKS}\n"
    f"trigger: {{type: schedule, every: {TICK_MS}ms, missed: all}}\n"
    f"steps:\n{_put('tick')}"
)
"""A process that only its schedule submits, in runs that have one."""
LEGS = (1, 2, 3, 4)
ORDERED = "{concurrency: {by: lane, limit: 1, on_park: block}}"
REPLACED = "{concurrency: {by: lane, limit: 1, on_park: block}, overlap: replace}"
_PATHS = (
    "  - id: both\n    type: parallel\n    paths:\n      out:\n"
    + _inside(_once_step("order", verified=True, timeout="2s", below="both/"), 6)
    + "      back:\n"
    + _inside(_put("stock", "8s"), 6)
)
"""Steps that send a `once` request concurrently with a slow request."""
PROCESSES = {
    "orders": _process(
        "orders", _put("reserve") + _once_step("charge", verified=True) + _put("ship")
    ),
    "lanes": _process("lanes", _put("note") + _once_step("call", verified=True), ORDERED),
    "doubts": _process("doubts", _once_step("pay", verified=False) + _put("book")),
    "waits": _process(
        "waits",
        _put("begin")
        + "  - {id: rest, type: wait, for: 1500ms}\n"
        + _once_step("end", verified=True),
    ),
    POISON: _process(POISON, _put("before") + "  - {id: fatal, type: target.crash}\n"),
    "journey": _process(
        "journey",
        "".join(
            _put(f"leg{number}") + _once_step(f"toll{number}", verified=True) for number in LEGS
        ),
    ),
    "many": _process(
        "many",
        "  - id: each\n    type: foreach\n    concurrency: 3\n    steps:\n"
        + _inside(_once_step("say", verified=False), 4)
        + _put("close"),
    ),
    "batch": _process(
        "batch",
        "  - id: each\n    type: foreach\n    concurrency: 2\n    steps:\n"
        + _inside(_once_step("post", verified=False, timeout="4s"), 4)
        + _put("count"),
        ORDERED,
    ),
    "paths": _process("paths", _PATHS + _put("after")),
    "patient": _process("patient", _once_step("long", verified=True, timeout="12s") + _RETRY),
    "newest": _process(
        "newest", _once_step("write", verified=True, timeout="3s") + _RETRY + _put("told"), REPLACED
    ),
    "lists": _process(
        "lists", _put("sort") + _RETRY + _once_step("send", verified=True) + _RETRY + _put("sum")
    ),
}
_GATE = b"breaker: {failures: 3, within: 5s, open: 1s}\nrate: {limit: 20, per: 1s, burst: 5}\n"
"""The gate of the shared connection, in runs that deploy the optional processes."""
_THREE = _put("one") + _once_step("two", verified=True) + _put("three")


def _row(step: str) -> str:
    """Return a step that writes a row and would conflict with itself if it were repeated."""
    asked = "key: n, value: {at: '${n}'}, if: absent"
    return f"  - {{id: {step}, type: table.put, table: {step}, {asked}}}\n"


def _claim(step: str) -> str:
    """Return a `dedup` step. If another effect held its claim, the document would be dropped."""
    return f"  - {{id: {step}, type: dedup, scope: {step}, key: n, window: 1h}}\n"


_QUEUED = (
    "  - {id: hand, type: queue.put, queue: common, key: n}\n"
    "  - {id: fetch, type: queue.get, queue: common, output: {into: fetched}}\n"
)
"""Queue steps. Each execution takes an item that it or another one has put."""

_GUARDED = (
    "  - id: lot\n    type: guard\n    name: lot\n"
    "    breaker: {failures: 3, within: 5s, open: 1s}\n    body:\n"
    + _inside(_put("one") + _once_step("two", verified=True, below="lot/"), 6)
    + _put("three")
)
"""Steps that pass two gates in sequence."""

SPREAD = "spread"
_ROUNDS = (
    "  - id: each\n    type: foreach\n    concurrency: 3\n    spread: true\n    steps:\n"
    + _inside(_put("one") + _once_step("two", verified=True, below="each/"), 4)
)
"""A distributed `foreach`, whose iterations run on any node."""

OPTIONAL = {
    SPREAD: _process(SPREAD, _ROUNDS + _put("three"), ORDERED),
    "again": _process("again", _THREE, "{failover: restart}"),
    "held": _process("held", _THREE, "{failover: hold, hold_for: 2s}"),
    "fails": _process("fails", _THREE, "{failover: fail}"),
    "alone": _process("alone", _THREE, "{isolation: process}"),
    "single": _process("single", _THREE, "{isolation: process, " + REPLACED.removeprefix("{")),
    "late": _process("late", _THREE, "{timeout: 4s, " + ORDERED.removeprefix("{")),
    "rows": _process("rows", _row("first") + _THREE + _row("last")),
    "queued": _process("queued", _QUEUED + _THREE),
    "guarded": _process("guarded", _GUARDED),
    "claims": _process("claims", _claim("claimed") + _THREE),
    "beside": _process(
        "beside",
        "  - id: both\n    type: parallel\n    paths:\n      out:\n"
        + _inside(_once_step("two", verified=True, timeout="2s", below="both/") + _row("out"), 6)
        + "      back:\n"
        + _inside(_row("back") + _put("one", "3s") + _claim("taken"), 6)
        + _put("three"),
    ),
}
"""Processes with further options and steps, deployed only in runs that request them."""
LONG = {
    "treks": _process(
        "treks",
        "".join(
            _put(f"leg{number}", "8s") + _once_step(f"toll{number}", verified=True, timeout="8s")
            for number in LEGS
        ),
    ),
    "calls": _process(
        "calls",
        "  - id: each\n    type: foreach\n    concurrency: 2\n    steps:\n"
        + _inside(_once_step("call", verified=True, timeout="8s", below="each/"), 4),
    ),
}
"""Processes with slow steps, so that a stale command finds the new owner at the same step."""
READS = "reads"
_READS = _process(
    READS,
    "".join(
        f"  - id: {step}\n    type: target.ask\n    connection: desk\n    of: none\n"
        f"    timeout: 1s\n{_RETRY}"
        for step in "abcdefghij"
    )
    + "  - {id: shape, type: map, to: {id: $execution.id}}\n",
)
"""A process whose reads take about as long as `speculative_read_ms_max`."""
PURE = "pure"
_PURE = _process(
    PURE,
    "  - {id: shape, type: map, to: {n: n, id: $execution.id, lane: lane}}\n"
    "  - {id: check, type: decision, if: \"$substring(n, -1) = '7'\", "
    "then: [{id: refuse, type: raise, code: UNLUCKY}]}\n",
)
"""A process that runs before its submission is committed. Some inputs fail, and so run again."""
FAST = {
    "fast": _process(
        "fast",
        _put("one", "3s") + _row("row") + _put("two", "3s") + _put("three"),
        "{fast_failover: true}",
    ),
    "fast-spread": _process(
        "fast-spread",
        "  - id: each\n    type: foreach\n    concurrency: 3\n    spread: true\n    steps:\n"
        + _inside(_put("one", "3s") + _put("two"), 4)
        + _put("three"),
        "{fast_failover: true}",
    ),
}
"""Processes whose executions leave an unreachable node before its lease expires."""
LOAD = "load"
_LOAD_ROWS = 5
_LOAD = _process(
    LOAD,
    f"  - {{id: read, type: target.rows, connection: desk, of: '[0..{_LOAD_ROWS}]'}}\n"
    "  - {id: shape, type: map, to: {n: $, of: $execution.id}}\n"
    f"  - id: some\n    type: decision\n    if: n = {_LOAD_ROWS}\n"
    "    then: [{id: skip, type: stop}]\n    else:\n"
    + _inside(_put("one"), 4)
    + "  - {id: order, type: sort, by: [{by: n, order: descending}]}\n"
    + _once_step("two", verified=True)
    + _put("three")
    + _once_step("grouped", verified=False)
    + "    intents_per_commit: 32\n",
)
"""A process whose list is held in batches, in runs with a small `batch_rows`."""
STEPS: dict[str, tuple[str, ...]] = {
    LOAD: ("some/one", "two", "three", "grouped"),
    PURE: (),
    READS: (),
    long_loads.NAME: (),
    "fast": ("one", "two", "three"),
    "fast-spread": ("each/one", "each/two", "three"),
    "treks": tuple(f"{step}{number}" for number in LEGS for step in ("leg", "toll")),
    "calls": ("each/call",),
    **dict.fromkeys(OPTIONAL, ("one", "two", "three")),
    SPREAD: ("each/one", "each/two", "three"),
    "guarded": ("lot/one", "lot/two", "three"),
    "beside": ("both/one", "both/two", "three"),
    "orders": ("reserve", "charge", "ship"),
    "lanes": ("note", "call"),
    "doubts": ("pay", "book"),
    "waits": ("begin", "end"),
    "many": ("each/say", "close"),
    "batch": ("each/post", "count"),
    "paths": ("both/order", "both/stock", "after"),
    "patient": ("long",),
    "newest": ("write", "told"),
    "lists": ("sort", "send", "sum"),
    POISON: ("never",),
    TICKS: ("tick",),
    "journey": tuple(f"{step}{number}" for number in LEGS for step in ("leg", "toll")),
}
"""For each process, the steps whose effects must have happened once it has completed."""


@functools.cache
def registry() -> Registry:
    """Return the registry that all simulated workers share, which is safe as it is read-only."""
    return target.registry()


@functools.cache
def deployment(
    *,
    scheduled: bool,
    optional: bool = False,
    long: bool = False,
    pure: bool = False,
    reads: bool = False,
    fast: bool = False,
    load: bool = False,
    long_load: bool = False,
) -> tuple[bytes, ...]:
    """Return the commands with which `molecule apply` would activate the processes."""
    texts = {**PROCESSES, **({TICKS: _SCHEDULED} if scheduled else {})}
    texts |= OPTIONAL if optional else {}
    texts |= LONG if long else {}
    texts |= FAST if fast else {}
    texts |= {LOAD: _LOAD} if load else {}
    texts |= {long_loads.NAME: _process(long_loads.NAME, long_loads.STEPS)} if long_load else {}
    texts |= {PURE: _PURE} if pure else {}
    texts |= {READS: _READS} if reads else {}
    files = {f"processes/{name}.yaml": text.encode() for name, text in texts.items()}
    files["connections/desk.yaml"] = b"connection: desk\nconnector: target\n"
    files["connections/desk.yaml"] += _GATE if optional else b""
    files[f"environments/{ENVIRONMENT}.yaml"] = (
        b"environment: sim\nconnections:\n  desk: {name: target}\n"
    )
    built = node_requests._build_reply(packages.build(files, ENVIRONMENT, registry(), Limits()))
    if built.findings:
        raise ValueError([str(finding) for finding in built.findings])
    settings = built.environment_settings
    put = c.PutEnvironment(
        environment=ENVIRONMENT,
        settings=c.Payload(inline=settings),
        digest=hashlib.sha256(settings).hexdigest(),
    )
    commands = [c.Command(version=1, put_environment=put)]
    for one in built.versions:
        version = c.PutVersion(
            process=one.process,
            version=one.version,
            options=one.options,
            package=c.Payload(inline=one.package),
        )
        activate = c.ActivateVersion(
            environment=ENVIRONMENT,
            process=one.process,
            version=one.version,
            trigger_on=one.process == TICKS,
        )
        commands += [
            c.Command(version=1, put_version=version),
            c.Command(version=1, activate_version=activate),
        ]
    return tuple(command.SerializeToString() for command in commands)


def disable_schedule() -> c.Command:
    """Return the command that disables the schedule."""
    for content in deployment(scheduled=True):
        command = c.Command.FromString(content)
        if command.activate_version.process == TICKS:
            command.activate_version.trigger_on = False
            return command
    raise AssertionError("no schedule is deployed")


DOCUMENTS = {"many": 4, "batch": 2, SPREAD: 4, "fast-spread": 3, "lists": 12, "calls": 12}
"""The number of documents per submission. Processes that are not listed have one."""


def documents_of(process: str, key: str) -> tuple[str, ...]:
    """Return the IDs of the documents that pass through each step of this submission."""
    if process == LOAD:
        return tuple(f"0.{number}" for number in range(_LOAD_ROWS))
    if process == TICKS:
        return (f"{key}/0",)
    return tuple(str(number) for number in range(DOCUMENTS.get(process, 1)))
