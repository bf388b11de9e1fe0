molecule: 2
process: application-sync
owner: you@example.com
description: Keep the records of two applications in agreement.
trigger:
  type: schedule
  every: 1m
options:
  track:
    day: $local_date($now(), "UTC")
steps:
  - id: sync
    type: sync
    source: application-sync-source
    target: application-sync-target
    records:
      customers:
        source:
          table: customers
        target:
          list: /accounts
          item: /accounts/${id}
          by: link
        match:
          number: id
        fields:
          name: name
          email: $lowercase(email)
