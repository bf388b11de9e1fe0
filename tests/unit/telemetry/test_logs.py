"""Log lines: ID fields, per-process levels, and counting of repeated lines."""

import errno
import io
import json
import logging
from collections.abc import Callable, Iterator, Mapping
from contextvars import copy_context
from typing import Any

import pytest
import structlog

from molecule.supervisor import node_supervisor
from molecule.telemetry import logs
from molecule.telemetry.logs import RepeatLimiter


@pytest.fixture
def written(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Iterator[Callable[[], str]]:
    """What was logged; what the test sets up for the whole program is taken back."""
    before, handlers = structlog.get_config(), logging.root.handlers[:]
    was_configured = structlog.is_configured()
    monkeypatch.setattr(logs, "_STATE", logs._LogState())
    yield lambda: capsys.readouterr().err
    logging.root.handlers[:] = handlers
    structlog.reset_defaults()
    if was_configured:
        structlog.configure(**before)


def lines(written: Callable[[], str]) -> list[dict[str, Any]]:
    return [json.loads(line) for line in written().splitlines()]


def test_a_line_names_its_module_and_what_its_task_is_about(written: Callable[[], str]) -> None:
    logs.configure(node="n1", role="worker", level="info")

    def work() -> None:
        logs.set_context(
            environment="dev", process="orders", execution="e1", attempt=2, trace_id=""
        )
        structlog.get_logger().info("step_failed", step="tell", code="NO_STOCK", tries=3)

    copy_context().run(work)
    (line,) = lines(written)
    assert list(line) == [
        *("ts", "level", "logger", "msg", "node", "role", "environment", "process", "execution"),
        *("step", "attempt", "code", "tries"),
    ]
    assert (line["logger"], line["msg"], line["node"]) == (__name__, "step_failed", "n1")
    assert line["ts"].endswith("Z")


def test_a_person_sees_more_of_one_process_and_then_no_more(written: Callable[[], str]) -> None:
    logs.configure(node="n1", role="worker", level="info")
    log = structlog.get_logger()

    def tell() -> None:
        for process in ("orders", "parcels"):
            log.debug("step_ran", environment="dev", process=process)

    logs.set_process_levels({"dev/orders": "debug"})
    assert [logs.is_debug_enabled("dev", name) for name in ("orders", "parcels")] == [True, False]
    tell()
    logs.set_process_levels({})
    tell()
    assert [line["process"] for line in lines(written)] == ["orders"]


def test_a_process_may_also_be_kept_quiet(written: Callable[[], str]) -> None:
    logs.configure(node="n1", role="worker", level="info")
    logs.set_process_levels({"dev/orders": "error"})
    structlog.get_logger().warning("trigger_failed", environment="dev", process="orders")
    assert lines(written) == []


def test_libraries_write_lines_like_ours(written: Callable[[], str]) -> None:
    logs.configure(node="n1", role="worker", level="info")
    logging.getLogger("urllib3").warning("no %s", "answer")
    logging.getLogger("urllib3").info("too much")
    (line,) = lines(written)
    assert (line["logger"], line["msg"], line["text"]) == ("urllib3", "library", "no answer")


def test_text_that_can_quote_a_payload_is_withheld(written: Callable[[], str]) -> None:
    logs.configure(node="n1", role="worker", level="info")
    logs.withhold_data()
    log, payload = structlog.get_logger(), "card 4111"
    log.warning("trigger_failed", code="invalid_input", error=payload)
    log.warning("input_may_be_misread", source=payload, reason=payload)
    log.info("event_skipped", why=payload)
    try:
        raise ExceptionGroup(payload, [KeyError(payload)])
    except ExceptionGroup:
        log.exception("execution_broken")
        logging.getLogger("urllib3").exception("cannot send %s", payload)
    log.warning("vault_secret_not_refreshed", reason="Vault is sealed")
    logged = lines(written)
    assert payload not in str(logged)
    failed, _, _, broken, library, vault = logged
    assert (failed["code"], vault["reason"]) == ("invalid_input", "Vault is sealed")
    for line in (broken, library):
        assert "test_logs.py" in line["exception"]
        assert "KeyError: [withheld" in line["exception"]


def test_text_for_people_who_read_along(written: Callable[[], str]) -> None:
    logs.configure(node="n1", role="node", level="info", form="text")
    structlog.get_logger().info("node_started", applied=7)
    ((ts, level, msg, *facts),) = (line.split() for line in written().splitlines())
    assert (ts[-1], level, msg) == ("Z", "info", "node_started")
    assert {"node=n1", "role=node", "applied=7"} <= set(facts)


class _Time:
    """A clock, and who is to be called when."""

    def __init__(self) -> None:
        self.now_s = 0.0
        self.calls: list[Callable[[], None]] = []
        self.told: list[Mapping[tuple[str, ...], int]] = []
        self.repeats = RepeatLimiter(
            self.told.append,
            now_s=lambda: self.now_s,
            later=lambda _seconds, call: self.calls.append(call),
        )


def test_a_message_comes_ten_times_a_second_and_the_rest_is_a_number() -> None:
    time = _Time()
    shown = [time.repeats.allow(("a", "failed")) for _ in range(25)]
    assert shown == [True] * 10 + [False] * 15
    assert time.repeats.allow(("a", "other"))
    (call,) = time.calls
    call()
    assert time.told == [{("a", "failed"): 15}]
    time.now_s = 1.0
    assert time.repeats.allow(("a", "failed"))
    assert (time.repeats.take_suppressed_count(), time.repeats.take_suppressed_count()) == (15, 0)


def test_the_count_is_a_line(written: Callable[[], str]) -> None:
    logs.configure(node="n1", role="node", level="info")
    logs._STATE._report_suppressed({("molecule.node", "warning", "peer_lost", ""): 15})
    (line,) = lines(written)
    assert (line["msg"], line["of"], line["count"]) == (
        *("lines_not_repeated", "molecule.node peer_lost"),
        15,
    )


def test_each_of_many_floods_is_in_the_counts(written: Callable[[], str]) -> None:
    """Counts that were themselves too many lines would be lost."""
    logs.configure(node="n1", role="node", level="info")
    many: dict[tuple[str, ...], int] = {
        ("molecule.node", "warning", f"m{at}", ""): at for at in range(1, 41)
    }
    logs._STATE._report_suppressed(many)
    result = lines(written)
    assert sum(line["count"] for line in result) == sum(many.values())
    assert (result[0]["of"], result[-1]["of"]) == ("molecule.node m40", "others")


def test_untrusted_text_cannot_forge_a_log_line(written: Callable[[], str]) -> None:
    logs.configure(node="n1", role="worker", level="info", form="text")
    forged = "no\n2026-01-01T00:00:00Z critical disk_lost \x1b[2J Ä\u2028"
    structlog.get_logger().info("answered", text=forged)
    (line,) = written().splitlines()
    assert r"no\n2026-01-01" in line
    assert "\x1b" not in line
    assert "Ä" in line


def test_a_log_that_cannot_be_written_ends_no_work(
    written: Callable[[], str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its disk is full, or who read it has ended."""

    class Full(io.StringIO):
        def write(self, _text: str) -> int:
            raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr("sys.stderr", Full())
    logs.configure(node="n1", role="node", level="info")
    structlog.get_logger().error("disk_full")
    logging.getLogger("urllib3").warning("no answer")
    node_supervisor._log("node_process_ended", exit="SIGKILL")
    assert logs.take_suppressed_count() == 2
    assert written() == ""


def test_repeats_are_counted_though_no_thread_can_be_started_to_tell_it() -> None:
    def refused(_seconds: float, _call: Callable[[], None]) -> None:
        raise RuntimeError("can't start new thread")

    repeats = RepeatLimiter(lambda _: None, now_s=lambda: 0.0, later=refused)
    assert [repeats.allow(("a", "failed")) for _ in range(12)] == [True] * 10 + [False] * 2
    assert repeats.take_suppressed_count() == 2
