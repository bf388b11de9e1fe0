molecule: 2
process: late-flights
description: Store late departures in a table and notify the airline of each exactly once.
owner: ops@example.com
trigger:
  type: file.watch
  connection: inbox
  pattern: flights-*.csv.gz
  format: csv
  compression: gzip
  per: document
  if_same_name: correction
  after: {completed: {move: done/}, failed: {move: failed/}}
options:
  failover: resume
  concurrency: {by: tailnum, limit: 1}
  timeout: 30m
  track: {flight: carrier & flight, plane: tailnum}
steps:
  - id: late
    type: decision
    if: dep_delay != "NA" and dep_delay > 15
    then:
      - id: airline
        type: lookup
        table: airlines
        by: carrier
        set: {airline: name}
      - id: shape
        type: map
        to:
          flight: carrier & flight
          airline: airline
          minutes: $number(dep_delay)
          at: time_hour
      - id: store
        type: sql.upsert
        connection: warehouse
        table: late_flights
        match: [flight, at]
        exactly_once: true
        timeout: 5s
        # All nodes write to one SQLite file. Its lock is not fair, so a writer may need many retries.
        retry: {max: 30, first: 500ms, cap: 5s, outage_wait: true}
      - id: tell
        type: http.request
        connection: airline-desk
        method: POST
        path: /late
        effect: once
        once_per: {late-notice: "[flight, at]"}
        timeout: 5s
        verify:
          steps:
            - id: ask
              type: http.request
              connection: airline-desk
              path: "/late/${flight}/${at}"
              timeout: 5s
          done_if: status = 200
          not_done_if: status = 404
