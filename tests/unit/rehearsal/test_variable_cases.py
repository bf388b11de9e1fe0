"""Offline tests of processes with variables and caches."""

from tests.unit.rehearsal.case_runner import problems
from tests.unit.rehearsal.test_doc_snippets import blocks


def test_a_case_seeds_the_documented_example_and_sees_it_saved():
    head, steps = blocks("docs/reference/variables.md")[0].split("steps:\n")
    case = """
        input: [{buyer: a, amount: 1}, {buyer: a, amount: 2}]
        tables: {variables: {orders/total: 7}}
        expect:
          documents: [{share: 0.1, orders: 2}, {share: 0.2, orders: 2}]
          effects: [{step: save-variables, key: orders/total, sent: 10}]
    """
    assert not problems(steps, case, head=head.replace("0", "0, persist: true"), everywhere=True)


def test_custom_functions_read_variables_and_caches():
    steps = """
        - {id: s, type: variable.set, set: {last: n}}
        - {id: a, type: cache.add, cache: c, indexes: {n: n}}
        - {id: m, type: map, to: $f(n)}
    """
    files = {"functions/f.jsonata": 'function($n) {$cached("c", "n", $n)[0].n + $variables.last}'}
    given, expected = [{"n": n} for n in range(40)], list(range(39, 79))
    assert not problems(steps, f"input: {given}\nexpect: {{documents: {expected}}}", files=files)


def test_custom_functions_keep_the_names_cached_and_variables():
    files = {
        f"functions/{name}.jsonata": "function($n) {$n + 1}" for name in ("cached", "variables")
    }
    case = f"input: {[{'n': 1}] * 40}\nexpect: {{documents: {[3] * 40}}}"
    assert not problems("- {id: m, type: map, to: $cached($variables(n))}", case, files=files)


def test_loops_retries_chosen_calls_lookups_and_scripts_survive_a_crash_together():
    steps = """
        - id: loop
          type: repeat
          input: previous
          until: n > 2
          max: 3
          delay: 0s
          steps:
            - id: t
              type: try
              each: true
              retries: 1
              body:
                - {id: count, type: variable.set, set: {runs: $variables.runs + 1}}
                - {id: bad, type: raise, code: BAD, when: $variables.runs = 2 and n = 1}
                - {id: c, type: call, by: '"next"', processes: [next]}
              catch: [{steps: [{id: end, type: stop}]}]
        - id: find
          type: sql.lookup
          connection: store
          statement: SELECT name FROM t WHERE n = :n
          parameters: {n: n}
          output: {property: row}
        - {id: sum, type: running_total, of: n + $variables.runs, into: sum}
        - {id: m, type: map, to: '[sum, $count($cached("c")), $properties.row.name]'}
    """
    called = """{molecule: 2, process: next, trigger: {type: called}, steps: [
        {id: js, type: map, to: '$next(n, $variables.runs)'},
        {id: add, type: cache.add, cache: c},
        {id: put, type: http.request, connection: desk, method: PUT, output: keep}]}"""
    script = "function next(n, runs) { return {n: n + 1, runs, at: Date.now(), r: Math.random()} }"
    case = """
        input: [{n: 1}, {n: 2}]
        answers: {find: [{name: a}, {name: b}], put: [{status: 200}, {status: 200}, {status: 200}]}
        expect: {documents: [[7, 3, a], [14, 3, b]]}
    """
    files = {"processes/next.yaml": called, "functions/next.js": script}
    head = "variables: {runs: {initial: 0, persist: true}}\n"
    assert not problems(steps, case, head=head, files=files, everywhere=True)
