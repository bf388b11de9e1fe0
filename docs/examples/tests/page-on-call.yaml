process: page-on-call
cases:
  - name: succeeds if one channel works
    input: {alarm: "7"}
    answers: {ring: {status: 404}, page: {status: 201}}
    expect: {effects: [page]}
  - name: fails if no channel works
    input: {alarm: "7"}
    answers: {ring: {status: 404}, page: {status: 404}}
    expect: {error: http_404}
