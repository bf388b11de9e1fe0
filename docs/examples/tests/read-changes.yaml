process: read-changes
cases:
  - name: starts at the first change on the first run
    input: [{}]
    answers: {changed: [[{number: "7", place: 1}, {number: "8", place: 2}]], tell: {status: 200}}
    expect: {effects: [tell, done]}
  - name: resumes after the last forwarded change
    input: [{}]
    tables: {marks: {orders: {place: 2}}}
    answers: {changed: [[]]}
    expect: {effects: []}
