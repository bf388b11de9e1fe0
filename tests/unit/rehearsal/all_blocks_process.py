"""A process with effects inside every kind of block, and its test case."""

SUB = """\
molecule: 2
process: sub
owner: me
trigger: {type: called, input: {type: object, required: [line]}}
steps:
  - id: price
    type: http.request
    connection: desk
    path: "/price/${line}"
    output: {into: price}
  - id: tell
    type: http.request
    connection: desk
    method: POST
    path: /told
    timeout: 5s
    verify:
      steps: [{id: ask, type: http.request, connection: desk, path: "/told/${line}", timeout: 5s}]
      done_if: status = 200
      not_done_if: status = 404
  - {id: back, type: return}
"""
BIG = """\
molecule: 2
process: big
owner: me
steps:
  - {id: lines, type: split, path: "lines.{'line': $, 'order': $$.order}"}
  - id: each
    type: foreach
    concurrency: 1
    steps:
      - {id: call, type: call, process: sub}
      - {id: keep, type: sql.upsert, connection: store, table: t, match: [line], timeout: 5s}
  - id: par
    type: parallel
    paths:
      a: [{id: pa, type: http.request, connection: desk, method: PUT, path: "/a/${line}"}]
      b:
        - id: pb
          type: http.request
          connection: desk
          method: POST
          path: "/b/${line}"
          timeout: 5s
          verify:
            steps: [{id: askb, type: http.request, connection: desk, path: "/b/${line}"}]
            done_if: status = 200
            not_done_if: status = 404
  - id: guarded
    type: try
    body:
      - {id: first, type: dedup, key: "$string(line)"}
      - {id: row, type: table.put, table: t, key: "$string(line)", if: absent}
      - {id: bad, type: assert, that: line < 3}
    catch:
      - errors: [data]
        steps: [{id: note, type: http.request, connection: desk, method: PUT, path: /bad}]
    finally: [{id: fin, type: http.request, connection: desk, method: PUT, path: /fin, timeout: 5s}]
  - {id: nap, type: wait, for: 3h}
  - {id: end, type: sql.query, connection: store, statement: SELECT 1, rows: each,
        output: {into: rows}}
"""
CASE = """\
process: big
cases:
  - name: all of it
    input: [{order: 1, lines: [1, 2, 3]}]
    answers:
      price: [{status: 200, body: 1}, {status: 503}, {status: 200, body: 2}, {status: 200, body: 3}]
      tell: [{status: 201}, {status: 500}, {status: 201}, {status: 201}]
      ask: {done: {status: 200}, not_done: {status: 404}}
      pa: {status: 200}
      pb: {status: 200}
      askb: {done: {status: 200}, not_done: {status: 404}}
      note: {status: 200}
      fin: {status: 200}
      end: [[{a: 1}], [{a: 2}], [{a: 3}]]
    expect: {}
"""
