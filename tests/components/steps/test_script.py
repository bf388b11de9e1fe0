"""`script`: what it gives, what it refuses, and that nothing gets out of it or ends its worker."""

import asyncio
import os
import re
import signal
import subprocess
import sys
from typing import Any

import pytest

from molecule.component.contract import Emit, Step
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.engine.protocol.instructions import RunStep
from molecule.expression.names import Names
from molecule.model.codec import lossless_json
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.steps.transform import script, script_sandbox
from molecule.steps.transform.script_sandbox import SandboxLost, SandboxPool, ScriptError
from molecule.worker.steps.step_executor import StepExecutor
from tests.components.builders import REGISTRY, a_context, a_document, a_step
from tests.tidy.source import ROOT

SMALL = SandboxPool(
    Limits(
        script_ms_max=100,
        script_memory_bytes_max=8_000_000,
        script_depth_max=50,
        script_printed_bytes_max=10_000,
    )
)


def a_script(code: str) -> Step:
    lines = "\n".join(f"  {line}" for line in code.split("\n"))
    step = a_step(f"type: script\ncode: |\n{lines}\n").component
    assert isinstance(step, Step)
    return step


def gives(code: str, value: Any = None, names: Names | None = None, **properties: Any) -> Any:
    found = a_script(code).process(a_document(value, **properties), a_context(names))
    assert isinstance(found, Emit)
    return found.document.value


def fault_of(code: str) -> ScriptError:
    with pytest.raises(ScriptError) as raised:
        SMALL.run(code, "[{}, {}]", now_ms=0, seed=0)
    return raised.value


def test_the_code_sees_document_and_properties_and_changes_neither() -> None:
    value = {"n": 2**60, "body": b"\x00", "deep": [None, 1.5]}
    code = "document['n'] += 1\nreturn [document, properties]"
    assert gives(code, value, region="EU") == [
        {"n": 2**60 + 1, "body": "AA==", "deep": [None, 1.5]},
        {"region": "EU"},
    ]
    assert value["n"] == 2**60


def test_the_example_of_the_reference_runs() -> None:
    page = (ROOT / "docs/reference/expressions.md").read_text()
    config = page.partition("```yaml\n- id: weigh\n")[2].partition("```")[0]
    step = a_step(config).component
    found = step.process(a_document({"lines": [{"kg": "0.1"}, {"kg": "0.2"}]}), a_context())
    assert found.document.value["kg"] == "0.3"


def test_texts_of_several_lines_stay_as_they_are() -> None:
    code = 'text = """a\nb"""\nreturn text + f"""{len(text)}\n c""" + "d\\\ne"'
    assert gives(code) == "a\nb3\n cde"


@pytest.mark.parametrize(
    ("code", "line", "told"),
    [
        ("x = 1\nreturn x +", 2, "code, line 2: Expected an expression"),
        ("return 1\ndef f(:\n  pass", 2, "code, line 2: "),
        ("x = 1\nx = 2\nyield x", 3, "code, line 3: "),
        ("return '", 1, "code, line 1: "),
    ],
)
def test_bad_code_is_told_with_its_line_in_the_file(code: str, line: int, told: str) -> None:
    lines = "\n".join(f"      {line}" for line in code.split("\n"))
    text = f"molecule: 2\nprocess: p\nsteps:\n  - id: a\n    type: script\n    code: |\n{lines}\n"
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits())
    assert [finding.where for finding in parsed.findings] == ["steps[0].code"]
    assert parsed.findings[0].line == 6 + line
    assert parsed.findings[0].what.startswith(told)


@pytest.mark.parametrize(
    ("code", "line", "told"),
    [
        ("x = document['a']\nreturn x / 0", 2, "ZeroDivisionError"),
        ("def f():\n  return document['gone']\nreturn f()", 2, "KeyError"),
        ("raise ValueError('no order')", 1, "no order"),
        ("return {1, 2}", None, "set is not JSON"),
        ("return lambda: 1", None, "not JSON"),
        ("return float('nan')", None, "not a valid document"),
        ("x = document", None, "returned None"),
        ("x = []\nx.append(x)\nreturn x", None, "Circular"),
    ],
)
def test_a_failing_script_is_a_data_error_with_its_line(
    code: str, line: int | None, told: str
) -> None:
    with pytest.raises(StepError, match=told) as raised:
        gives(code, {"a": 1})
    assert raised.value.error_class is ErrorClass.DATA
    assert raised.value.facts["field"] == "code"
    assert line is None or raised.value.message.startswith(f"code, line {line}: ")


def test_time_and_chance_are_those_of_the_execution() -> None:
    code = (
        "import random, time\nfrom datetime import datetime\n"
        "return [datetime.now().isoformat(), time.time(), time.perf_counter(), random.random(),"
        " hash('a'), list({'b', 'a', 'c'})]"
    )
    first = gives(code, names=Names(now_ms=1_700_000_000_000, seed=7))
    assert first[:2] == ["2023-11-14T22:13:20", 1_700_000_000.0]
    other_process = SandboxPool(Limits()).run(code, "[null, {}]", now_ms=1_700_000_000_000, seed=7)
    assert gives(f"import json\nreturn json.loads({other_process!r})") == first
    assert gives(code, names=Names(seed=8))[3] != first[3]


def test_nothing_of_one_document_is_seen_by_the_next() -> None:
    code = "global kept\ntry:\n  return kept\nexcept NameError:\n  kept = document\n  return 'new'"
    assert [gives(code, 1), gives(code, 2)] == ["new", "new"]


@pytest.mark.parametrize(
    "code",
    [
        "while True:\n  pass",
        "try:\n  while True:\n    pass\nexcept BaseException:\n  pass\nwhile True:\n  pass",
        "x = 'a'\nwhile True:\n  x = x + x",
        "return [0] * 10 ** 9",
        "return 10 ** 10 ** 9",
        "return 'x' * 7_000_000",
        "def f(n):\n  return f(n + 1)\nreturn f(0)",
        "x = []\nfor i in range(1000):\n  x = [x]\nreturn x",
        "while True:\n  print('x' * 1000)",
    ],
)
def test_code_that_takes_too_much_is_stopped_and_told_by_which_limit(code: str) -> None:
    fault = fault_of(code)
    assert fault.is_limit
    assert re.search(r"\(script_\w+_max\)$", fault.message)


@pytest.mark.parametrize(
    "code",
    [
        "return open('/etc/hostname').read()",
        "from pathlib import Path\nreturn Path('/etc/hostname').read_text()",
        "import os\nreturn os.listdir('/')",
        "import os\nreturn os.environ['PATH']",
        "import os\nreturn os.getenv('PATH')",
        "import os\nreturn os.urandom(8)",
        "import socket",
        "import subprocess",
        "import ctypes",
        "import urllib.request",
        "import sys\nreturn list(sys.modules)",
        "return ().__class__.__base__.__subclasses__()",
        "return __import__('os').system('true')",
    ],
)
def test_code_reaches_nothing_outside(code: str) -> None:
    assert not fault_of(f"{code}\nreturn 1").is_limit


def test_a_sandbox_that_was_killed_is_replaced() -> None:
    boxes = SandboxPool(Limits())
    pool = boxes._get_pool(__import__("pydantic_monty"))
    with pool.checkout() as session:
        victim = session.worker_pid
    assert victim is not None
    os.kill(victim, signal.SIGKILL)
    assert boxes.run("return 1", "[null, {}]", now_ms=0, seed=0) == "1"


def test_a_sandbox_that_never_answers_fails_its_document_for_now(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    hanging = SandboxPool(Limits(script_ms_max=60_000, script_answer_ms_max=100))
    monkeypatch.setattr(script, "shared_pool", lambda _: hanging)
    step = a_script("while True:\n  pass")
    with pytest.raises(StepError, match="without returning a result") as raised:
        step.process(a_document({}), a_context())
    assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE
    assert raised.value.error_code == "sandbox_lost"


def test_a_sandbox_that_cannot_be_started_is_no_fault_of_the_document(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("MONTY_BIN", "/nowhere/monty")
    with pytest.raises(SandboxLost, match="cannot start a sandbox"):
        SandboxPool(Limits()).run("return 1", "[null, {}]", now_ms=0, seed=0)


async def test_the_loop_goes_on_while_a_script_runs() -> None:
    step = await asyncio.to_thread(a_step, 'type: script\ncode: "while True: pass"')
    processing = StepExecutor()
    order = RunStep(1, step, (a_document({}),), (a_context(),))
    running = asyncio.ensure_future(processing.run_step(order))
    await asyncio.sleep(0)
    assert not running.done()
    (failure,) = await running
    assert getattr(failure, "error_class", None) is ErrorClass.LIMIT
    processing.close()


async def test_a_process_that_is_opened_on_a_loop_waits_for_no_sandbox(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(SandboxPool, "_execute", None)
    assert a_script("return 1")


def test_without_its_library_the_step_says_what_to_install(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(script_sandbox, "find_spec", lambda _: None)
    with pytest.raises(AssertionError, match=r"with the `script` extra"):
        a_script("return 1")


def test_a_sandbox_ends_with_its_worker_also_when_that_is_killed() -> None:
    worker = (
        "import os, signal, threading\n"
        "from molecule.config import Limits\n"
        "from molecule.steps.transform.script_sandbox import SandboxPool\n"
        "boxes = SandboxPool(Limits(script_ms_max=600_000, script_printed_bytes_max=10**9))\n"
        "boxes.run('return 1', '[null, {}]', now_ms=0, seed=0)\n"
        "code = \"while True: print('x' * 5000)\"\n"
        "threading.Thread(target=boxes.run, args=(code, '[null, {}]'), "
        "kwargs={'now_ms': 0, 'seed': 0}, daemon=True).start()\n"
        "print('ready', flush=True)\n"
        "signal.pause()\n"
    )
    with subprocess.Popen(
        [sys.executable, "-c", worker], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        process.kill()
        # The sandbox has this pipe, too: it is at its end when nobody is left.
        process.communicate(timeout=30)


def test_a_script_keeps_the_digits_and_types_of_long_numbers() -> None:
    text = '{"amount":12345678901234567.89,"id":123456789012345678901,"wei":1.000000000000000001}'
    code = 'return {**document, "next": document["id"] + 1}'
    result = gives(code, lossless_json.loads(text))
    assert lossless_json.dumps(result.pop("next")) == b"123456789012345678902"
    assert lossless_json.dumps(result).decode() == text
