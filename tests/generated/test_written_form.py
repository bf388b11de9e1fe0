"""A copied value keeps the order of its fields and the digits of its numbers.

Each test compares JSON text, because Python finds 0.700 and 0.7 equal, and so two orders of fields.
"""

import random

import pytest

from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.settings.limits import Limits
from molecule.steps.lists.diff_entries import are_equal
from tests.fakes.loads import Load
from tests.generated.test_container_types import HOPS, Case, a_process_of, listed

NAMES = ["z", "Amt", "b", "a", "_", "9", "ü"]


def a_number(chance):
    whole = chance.choice(["0", "4", "-19", "2500", "12345678"])
    return f"{whole}.{chance.choice(['0', '00', '700', '10', '00001', '000050', '25'])}"


def an_object(chance, depth=2):
    def a_value():
        kind = chance.randrange(5 if depth else 3)
        if kind == 3:
            return f"[{an_object(chance, depth - 1)},{a_number(chance)}]"
        if kind == 4:
            return an_object(chance, depth - 1)
        return a_number(chance) if kind else chance.choice(['"1.10"', "7", "1.50e3", "true"])

    return "{" + ",".join(f'"{name}":{a_value()}' for name in chance.sample(NAMES, 3)) + "}"


def text_of(value):
    return lossless_json.dumps(value).decode()


@pytest.fixture(params=range(2))
def case(request):
    case = Case(request.node.name)
    case.rows = [
        Document(
            str(number),
            lossless_json.loads(
                f'{{"n":{number},"v":{an_object(case.chance)},"decoy":{a_number(case.chance)}}}'
            ),
        )
        for number in range(4)
    ]
    return case


def check(case):
    assert {text_of(one.value) for one in case.target.rows} == {
        text_of(one.value) for one in case.rows
    }


@pytest.mark.parametrize("hop", HOPS)
def test_a_chain_of_containers(case, hop):
    case.run(a_process_of([*case.chain(hop), *case.chain(), "record"]), case.rows)
    check(case)


def test_a_redriven_dead_letter(case):
    fail = "raise, code: BAD, when: $execution.id = 'first', on_error: dead_letter"
    process = a_process_of([f"foreach, steps: {listed([fail, 'record'])}"])
    for dead_letter in case.run(process, case.rows, "first").letters:
        case.run(process, [dead_letter.document], begins_at=dead_letter.stood_at)
    check(case)


def test_a_collected_list(case):
    process = a_process_of(["collect, by: '1', max: 4", "record"])
    case.run(process, case.rows)
    ((name, continued),) = case.replica.state.executions.items()
    case.run(process, case.input_of(name), name, continued.begins_at)
    check(case)


def test_the_input_and_the_result_of_a_dispatched_execution(case):
    case.replica.deploy("other")
    process = a_process_of(["dispatch, process: other, wait: true", "record"])
    caller = case.run(process, case.rows, state="WAITING")
    for name in case.replica.started:
        case.run(a_process_of(["target.put"]), case.input_of(name), name)
    caller.run()
    check(case)


async def copied(folder, content, read, steps, write):
    """Return the file that a process writes, with its rows in batches if they are many."""
    (folder / "in").write_text(content, encoding="utf-8")
    every = [
        f"file.read, connection: files, path: in, {read}",
        *steps,
        f"combine, {write}",
        "file.write, connection: files, path: out, format: bytes",
    ]
    lines = (f"  - {{id: s{at}, type: {step}}}\n" for at, step in enumerate(every))
    connections = {"files": ("file", f"{{root: {folder}}}")}
    load = Load(f"steps:\n{''.join(lines)}", connections, limits=Limits(batch_rows=35))
    outcome = await load.outcome()
    assert (outcome.error, outcome.dead_letters) == ("", ())
    return (folder / "out").read_text(encoding="utf-8")


LIST_STEPS = {
    "nothing": [],
    "map": ["map, to: {n: n, v: v, amount: amount}"],
    "nested": ["map, to: {o: {z: n, a: n}, row: $}", "map, to: \"$keys(o)[0] = 'z' ? row\""],
    "whole": ["map, to: $"],
    "merge": ["map, merge: true, to: {amount: amount}"],
    "declared": ["map, to: $, types: {amount: decimal}"],
    "filter": ["filter, if: amount != 1"],
    "sort": ["sort, by: [amount]", "sort, by: [n]"],
    "distinct": ["distinct, key: n"],
    "split": ["map, to: {items: '[$]'}", "split, path: items"],
    "combine": ["combine", "split, path: $"],
    "validate": ["validate, schema: {properties: {amount: {type: number, minimum: -20}}}"],
    "decision": ["decision, if: amount > 3, then: [{id: inner, type: set, set: {p: amount}}]"],
}


@pytest.mark.parametrize("count", [3, 80])
@pytest.mark.parametrize("steps", LIST_STEPS.values(), ids=LIST_STEPS)
async def test_a_list_step(tmp_path, steps, count):
    chance = random.Random(count)
    content = "".join(
        f'{{"n":{number},"v":{an_object(chance)},"amount":{a_number(chance)}}}\n'
        for number in range(count)
    )
    lines = "format: json_lines"
    assert await copied(tmp_path, content, lines, steps, lines) == content


@pytest.mark.parametrize("count", [1, 80])
@pytest.mark.parametrize("language", ["python", "javascript"])
async def test_a_script_keeps_the_order_of_fields(tmp_path, language, count):
    content, lines = '{"z":1,"a":{"y":2,"b":3}}\n' * count, "format: json_lines"
    steps = [f"script, language: {language}, code: return document"]
    assert await copied(tmp_path, content, lines, steps, lines) == content


def test_diff_finds_no_change_in_another_form():
    new = lossless_json.loads('{"z":1.10,"a":[1,2],"#order":["a","z","a"]}')
    assert are_equal(new, {"a": [1, 2], "z": 1.1})
    assert not are_equal(new, new | {"#order": ["z", "a", "a"]})


XML = "format: xml, layout: {record: rows/row}"
SOURCES = {
    "json": ("format: json_lines", [], "{}", "\n", '{{"z": {0}, "a": {1}}}'),
    "csv": (
        "format: csv",
        ["map, to: $, types: {z: decimal, a: decimal}"],
        "z,a\n{}",
        "\n",
        "{0},{1}",
    ),
    "csv kinds": (
        "format: csv, layout: {kinds: {z: decimal, a: number}}",
        [],
        "z,a\n{}",
        "\n",
        "{0},{1}",
    ),
    "xml": (
        XML,
        ["map, to: {z: z._, a: a._}, types: {z: decimal, a: decimal}"],
        "<rows>{}</rows>",
        "",
        "<row><z>{0}</z><a>{1}</a></row>",
    ),
}
TARGETS = {
    "format: json": '{{"z":{0},"a":{1}}}',
    "format: csv": "{0},{1}\n",
    XML: "<row><z>{0}</z><a>{1}</a></row>",
}


@pytest.mark.parametrize("count", [2, 80])
@pytest.mark.parametrize("target", TARGETS)
@pytest.mark.parametrize("source", SOURCES)
async def test_a_change_of_format(tmp_path, source, target, count):
    read, steps, whole, separator, row = SOURCES[source]
    chance = random.Random(f"{source}{target}")
    pairs = [(a_number(chance), a_number(chance)) for _ in range(count)]
    content = whole.format(separator.join(row.format(*pair) for pair in pairs))
    written = await copied(tmp_path, content, read, steps, target)
    between = "," if target == "format: json" else ""
    assert between.join(TARGETS[target].format(*pair) for pair in pairs) in written
