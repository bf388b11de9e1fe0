process: load-truck
cases:
  - name: loads all queued parcels onto one truck
    queues: {large-parcels: [{id: p2, customer: Bob}, {id: p3, customer: Eve}]}
    trigger: {nominal: "2026-01-01T08:00:00Z"}
    answers: {book: {status: 204}}
    expect:
      effects:
        - fetch
        - {step: book, sent: {parcels: 2, ids: [p2, p3]}}
  - name: orders no truck when the queue is empty
    expect: {effects: [fetch]}
