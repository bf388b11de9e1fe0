process: match-customer
cases:
  - name: a new database customer is created in the CRM
    input: {number: "5"}
    answers:
      ours: [[{name: Ada, mail: ada@example.com, changed: "2026-03-01T10:00:00Z"}]]
      create: {status: 201, body: {id: "77"}}
      is-there: {done: {status: 200, body: [{id: "77"}]}, not_done: {status: 200, body: []}}
      its-id: {status: 200, body: [{id: "77"}]}
    expect:
      documents: [{number: "5", crm: "77", last: {name: Ada, mail: ada@example.com, changed: "2026-03-01T10:00:00Z"}}]
      effects: [create, {step: remember, key: "5"}]
  - name: a new CRM customer is created in the database
    input: {number: C78, crm: "78"}
    answers:
      ours: [[]]
      theirs: {status: 200, body: {name: Bob, mail: bob@example.com, changed: "2026-03-01T10:00:03Z", version: "1"}}
    expect:
      effects:
        - {step: keep, sent: {number: C78, name: Bob, mail: bob@example.com, seen_name: "", seen_mail: ""}}
        - remember
  - name: a webhook for an already synchronized change writes nothing
    input: {number: "5", crm: "77"}
    tables: {pairs: {"5": {crm: "77", last: {name: Ada, mail: ada@example.com}}}}
    answers:
      ours: [[{name: Ada, mail: ada@example.com, changed: "2026-03-01T10:00:00Z"}]]
      theirs: {status: 200, body: {name: Ada, mail: ada@example.com, changed: "2026-03-01T10:00:03Z", version: "2"}}
    expect: {documents: [], effects: []}
  - name: if both systems changed, the later change wins
    input: {number: "5"}
    tables: {pairs: {"5": {crm: "77", last: {name: Ada, mail: ada@example.com}}}}
    answers:
      ours: [[{name: Ada L., mail: ada@example.com, changed: "2026-03-01T10:00:00Z"}]]
      theirs: {status: 200, body: {name: Ada, mail: ada@example.org, changed: "2026-03-01T10:00:03Z", version: "2"}}
    expect:
      effects:
        - {step: keep, sent: {number: "5", name: Ada, mail: ada@example.org, seen_name: Ada L., seen_mail: ada@example.com}}
        - remember
  - name: identical changes in both systems are only recorded
    input: {number: "5"}
    tables: {pairs: {"5": {crm: "77", last: {name: Ada, mail: ada@example.com}}}}
    answers:
      ours: [[{name: Ada, mail: ada@example.org, changed: "2026-03-01T10:00:00Z"}]]
      theirs: {status: 200, body: {name: Ada, mail: ada@example.org, changed: "2026-03-01T10:00:03Z", version: "2"}}
    expect: {effects: [remember]}
  - name: a database change is sent to the CRM
    input: {number: "5"}
    tables: {pairs: {"5": {crm: "77", last: {name: Ada, mail: ada@example.com}}}}
    answers:
      ours: [[{name: Ada, mail: ada@example.org, changed: "2026-03-01T10:00:00Z"}]]
      theirs: {status: 200, body: {name: Ada, mail: ada@example.com, changed: "2026-02-01T10:00:03Z", version: "2"}}
      change: {status: 200, body: {}}
    expect: {effects: [{step: change, target: PUT /customers/77}, remember]}
  - name: a concurrent edit in the CRM is not overwritten
    input: {number: "5"}
    tables: {pairs: {"5": {crm: "77", last: {name: Ada, mail: ada@example.com}}}}
    answers:
      ours: [[{name: Ada, mail: ada@example.org, changed: "2026-03-01T10:00:00Z"}]]
      theirs: {status: 200, body: {name: Ada, mail: ada@example.com, changed: "2026-02-01T10:00:03Z", version: "2"}}
      change: {status: 412}
    expect: {documents: [], effects: []}
  - name: a customer that the CRM rejects becomes a dead letter
    input: {number: "5"}
    tables: {pairs: {"5": {crm: "77", last: {name: Ada, mail: ada@example.com}}}}
    answers:
      ours: [[{name: Ada, mail: nonsense, changed: "2026-03-01T10:00:00Z"}]]
      theirs: {status: 200, body: {name: Ada, mail: ada@example.com, changed: "2026-02-01T10:00:03Z", version: "2"}}
      change: {status: 422}
    expect: {documents: [], dead_letters: [{step: change, code: http_422}]}
