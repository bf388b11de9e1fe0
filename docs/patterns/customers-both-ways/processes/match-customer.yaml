molecule: 2
process: match-customer
description: >-
  Synchronizes one customer between the database and the CRM. The key table `pairs` stores both IDs and the last synchronized values,
  which shows which system changed and prevents update loops. If both changed, the later change wins.
owner: customers@example.com
trigger: {type: queue, queue: customers}
options: {track: {customer: number}}
steps:
  - {id: pair, type: table.get, table: pairs, key: number, missing: "null", output: {into: pair}}
  - id: ours
    type: sql.query
    connection: customers
    statement: "SELECT name, mail, changed FROM customers WHERE number = :number"
    parameters: {number: number}
    rows: all
    timeout: 5s
    output: {into: ours}
  - {id: both, type: map, to: {number: number, crm: "pair ? pair.crm : crm", last: pair.last, ours: "ours[0]"}}
  - id: theirs
    type: http.request
    when: $exists(crm)
    connection: crm
    path: "/customers/${crm}"
    timeout: 5s
    output: {into: theirs}
  - id: compare
    type: map
    merge: true
    to:
      here: $exists(ours) and ours.name & "," & ours.mail != last.name & "," & last.mail
      there: $exists(theirs) and theirs.name & "," & theirs.mail != last.name & "," & last.mail
  - {id: changed, type: filter, if: here or there}
  - id: way
    type: route
    paths:
      new:
        if: $exists(crm) = false
        steps:
          - id: create
            type: http.request
            connection: crm
            method: POST
            path: /customers
            body: {number: "${number}", name: "${ours.name}", mail: "${ours.mail}"}
            timeout: 5s
            on_error: dead_letter
            verify:
              steps: [{id: is-there, type: http.request, connection: crm, path: /customers, query: {number: "${number}"}, timeout: 5s}]
              done_if: $count(body) > 0
              not_done_if: $count(body) = 0
          - {id: its-id, type: http.request, connection: crm, path: /customers, query: {number: "${number}"}, timeout: 5s, output: {into: made}}
          - {id: begun, type: map, to: {number: number, crm: "made[0].id", last: ours}}
      same:
        if: ours.name & "," & ours.mail = theirs.name & "," & theirs.mail
        steps:
          - {id: known, type: map, to: {number: number, crm: crm, last: ours}}
      out:
        if: here and (there = false or $instant(ours.changed) >= $instant(theirs.changed))
        steps:
          - id: changing
            type: try
            on_error: dead_letter
            body:
              - id: change
                type: http.request
                connection: crm
                method: PUT
                path: "/customers/${crm}"
                headers: {If-Match: "${theirs.version}"}
                body: {number: "${number}", name: "${ours.name}", mail: "${ours.mail}"}
                timeout: 5s
            catch:
              - errors: [http_412]  # a concurrent edit in the CRM won, and its webhook triggers another run
                steps: [{id: later, type: stop}]
          - {id: sent, type: map, to: {number: number, crm: crm, last: ours}}
    default:
      - id: keep
        type: sql.execute
        connection: customers
        statement: >-
          INSERT INTO customers (number, name, mail) VALUES (:number, :name, :mail)
          ON CONFLICT (number) DO UPDATE SET name = excluded.name, mail = excluded.mail
          WHERE customers.name = :seen_name AND customers.mail = :seen_mail
        parameters: {number: number, name: theirs.name, mail: theirs.mail, seen_name: 'ours.name & ""', seen_mail: 'ours.mail & ""'}
        exactly_once: true
        timeout: 5s
        on_error: dead_letter
      - {id: taken, type: map, to: {number: number, crm: crm, last: theirs}}
  - {id: remember, type: table.put, table: pairs, key: number, value: {crm: "${crm}", last: "${last}"}, unique: {crm: crm}}
