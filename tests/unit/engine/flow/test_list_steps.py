"""Steps that process whole lists keep their order and give their output IDs."""

import cProfile

import pytest

from tests.fakes.executions import Execution, a_process, documents


def test_a_sorted_list_stays_sorted() -> None:
    process = a_process("""
steps:
  - {id: order, type: sort, by: n}
  - {id: ten, type: map, to: {n: n * 10}}
  - {id: tell, type: target.tell}
""")
    execution = Execution(process, documents({"n": 3}, {"n": 1}, {"n": 2}))
    assert [document.value for document in execution.run().documents] == [
        {"n": 10},
        {"n": 20},
        {"n": 30},
    ]


def test_a_document_skipped_by_a_list_step_keeps_its_position() -> None:
    steps = "steps: [{id: order, type: sort, when: n != 5, by: {by: n, order: descending}}]"
    execution = Execution(a_process(steps), documents(*({"n": n} for n in (1, 5, 2, 3))))
    found = [document.value["n"] for document in execution.run().documents]
    assert found == [5, 3, 2, 1]
    steps = "steps: [{id: few, type: filter, when: n != 5, if: n > 1}]"
    execution = Execution(a_process(steps), documents(*({"n": n} for n in (1, 2, 5, 3))))
    assert [document.value["n"] for document in execution.run().documents] == [2, 5, 3]


def test_effects_on_what_a_list_step_made_have_keys_of_their_own() -> None:
    process = a_process(
        """
steps:
  - {id: sums, type: aggregate, by: {odd: n % 2}, count: many}
  - {id: both, type: join, table: names, by: odd, on: odd, set: {name: name}}
  - {id: put, type: target.put}
""",
        tables={"names": "id,odd,name\n1,0,even\n2,1,odd\n3,1,uneven\n"},
    )
    execution = Execution(process, documents(*({"n": n} for n in range(4))))
    execution.run()
    assert sorted(execution.target.keys()) == ["e1/put/0.0", "e1/put/1.0", "e1/put/1.1"]


SORT = "{id: order, type: sort, by: n}"


@pytest.mark.parametrize(
    ("block", "expected"),
    [
        (f"type: try, body: [{SORT}], finally: [{{id: l, type: log, message: x}}]", [1, 2, 3, 4]),
        ("type: call, process: sorts", [1, 2, 3, 4]),
        (f"type: repeat, until: n > 0, max: 2, delay: 1s, steps: [{SORT}]", [1, 2, 3, 4]),
        (f"type: foreach, size: 2, concurrency: 2, steps: [{SORT}]", [3, 4, 1, 2]),
        # What goes by stands before the first that came behind it.
        (f"type: repeat, when: n != 3, until: n > 0, max: 2, steps: [{SORT}]", [3, 1, 2, 4]),
        (f"type: foreach, when: n != 1, size: 3, steps: [{SORT}]", [1, 2, 3, 4]),
        ("type: foreach, steps: [{id: l, type: log, message: x}]", [4, 3, 1, 2]),
        ("type: decision, if: n > 2, then: [{id: l, type: log, message: x}]", [4, 3, 1, 2]),
    ],
)
def test_a_sort_inside_a_block_persists_after_it(block: str, expected: list[int]) -> None:
    called = {"sorts": f"trigger: {{type: called}}\nsteps: [{SORT}]"}
    process = a_process(f"steps: [{{id: block, {block}}}]", called=called)
    for seed in range(3):
        execution = Execution(process, documents(*({"n": n} for n in (4, 3, 1, 2))), seed=seed)
        assert [document.value["n"] for document in execution.run().documents] == expected


def test_a_caught_or_returned_document_is_merged_into_the_sorted_list() -> None:
    steps = f"""
steps:
  - id: safe
    type: try
    each: true
    body: [{SORT}, {{id: bad, type: raise, code: X, when: n = 3}}]
    catch: [{{steps: [{{id: l, type: log, message: x}}]}}]
"""
    given = documents(*({"n": n} for n in (4, 3, 1, 2)))
    finish = Execution(a_process(steps), given).run()
    assert [document.value["n"] for document in finish.documents] == [3, 1, 2, 4]
    back = "trigger: {type: called}\nsteps: [{id: r, type: return, when: n = 3}, " + SORT + "]"
    process = a_process("steps: [{id: c, type: call, process: p}]", called={"p": back})
    finish = Execution(process, given).run()
    assert [document.value["n"] for document in finish.documents] == [3, 1, 2, 4]


def test_returned_documents_do_not_slow_down_later_iterations() -> None:
    """Else a list of some ten thousand documents takes hours."""
    process = a_process("""
steps:
  - id: each
    type: foreach
    steps:
      - {id: again, type: repeat, until: "true", max: 2, steps: [{id: a, type: log, message: x}]}
      - {id: back, type: return}
""")

    def calls(number: int) -> int:
        execution = Execution(process, documents(*({"n": n} for n in range(number))))
        profile = cProfile.Profile()
        profile.runcall(execution.run)
        return sum(entry.callcount for entry in profile.getstats())

    assert calls(800) < 12 * calls(100)
