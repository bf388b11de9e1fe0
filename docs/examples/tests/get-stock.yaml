process: get-stock
cases:
  - name: hides a brief outage from the caller
    input: [null]
    trigger: {path: {article: A1}}
    answers: {ask: [{status: 503}, {status: 200, body: {left: 5, shelf: 12}}]}
    expect: {documents: [{article: A1, left: 5}]}
