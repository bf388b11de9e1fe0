molecule: 2
process: report-delays
description: >-
  Every night, turn the day's files into a report of delays by airline and a report of invalid rows. The files are moved only after
  both reports are written, so the next run or `execution retry` rereads them after a failure.
owner: flights@example.com
trigger: {type: schedule, cron: "30 2 * * *", zone: America/New_York}
options: {timeout: 2h, overlap: queue}
steps:
  - {id: files, type: file.list, connection: flights, pattern: "flights-*.csv.gz", when_empty: fail, timeout: 10s}
  - id: night
    type: branch
    paths:
      report:
        - id: read
          type: file.read
          connection: flights
          path: "${path}"
          format: csv
          compression: gzip
          timeout: 5m
          on_error: dead_letter
        - {id: clean, type: map, merge: true, to: {carrier: $uppercase($trim(carrier)), day: 'year & "-" & month & "-" & day'}}
        - id: check
          type: validate
          rules:
            - {name: it has an airline, that: carrier != ""}
            - {name: it left, that: '$contains(dep_delay, /^-?[0-9]+$/)'}
          rejected:
            - {id: why, type: map, to: {day: day, flight: carrier & flight, broken: '$join($error.reasons.rule, ", ")'}}
            - {id: wrong-rows, type: combine, format: csv, layout: {columns: [day, flight, broken]}}
            - {id: write-wrong, type: file.write, connection: flights, path: "reports/${$trigger.date}-wrong.csv", format: bytes, timeout: 1m}
        - {id: airline, type: join, table: airlines, by: carrier, set: {airline: name}, missing: keep}
        - id: delays
          type: aggregate
          by: {carrier: carrier, airline: "airline ? airline : carrier"}
          count: flights
          average: {late: $number(dep_delay)}
          max: {latest: $number(dep_delay)}
        - {id: rounded, type: map, merge: true, to: {late: "$round_half_up(late, 1)"}}
        - {id: worst-first, type: sort, by: [{by: late, as: number, order: descending}]}
        - {id: rows, type: combine, format: csv, layout: {columns: [carrier, airline, flights, late, latest]}}
        - {id: write, type: file.write, connection: flights, path: "reports/${$trigger.date}.csv", format: bytes, timeout: 1m}
      done:
        - {id: away, type: file.move, connection: flights, path: "${path}", to: done/, timeout: 10s}
