molecule: 2
process: total-flights
description: >-
  Totals the airports' flight files every night and writes the totals to the analysts' bucket as Parquet. The flights and the report
  of invalid rows stay on the SFTP server. Each file is moved to done/ after both outputs are written.
owner: flights@example.com
trigger: {type: schedule, cron: "30 2 * * *", zone: America/New_York}
options: {timeout: 2h, overlap: queue}
steps:
  - {id: files, type: sftp.list, connection: airports, pattern: "flights-*.csv.gz", timeout: 1m}
  - {id: name, type: map, merge: true, to: {month: '$substring(path, 8, 7)', airport: '$substring(path, 16, 3)'}}
  - {id: known, type: set, set: {file: 'month & "-" & airport', month: month, airport: airport}}
  - id: each
    type: foreach
    pass_output: false
    steps:
      - id: file
        type: branch
        paths:
          rows:
            - {id: read, type: sftp.read, connection: airports, path: "${path}", format: csv, compression: gzip, timeout: 5m, on_error: dead_letter}
            - id: clean
              type: sql.transform
              tables: [airlines]
              statement: >-
                SELECT make_date(year::INT, month::INT, day::INT)::VARCHAR AS day, upper(trim(d.carrier)) AS carrier, a.name AS airline, flight,
                  try_cast(dep_delay AS INT) AS late, try_cast(distance AS INT) AS miles,
                  CASE WHEN a.name IS NULL THEN 'no such airline' WHEN late IS NULL THEN 'never left' END AS wrong
                FROM documents d LEFT JOIN airlines a ON a.carrier = upper(trim(d.carrier)) ORDER BY d.rowid
            - id: both
              type: branch
              paths:
                wrong:
                  - {id: is-wrong, type: filter, if: wrong != null}
                  - {id: why, type: map, to: {day: day, carrier: carrier, flight: flight, wrong: wrong}}
                  - {id: wrong-rows, type: combine, format: csv, layout: {columns: [day, carrier, flight, wrong]}}
                  - {id: report, type: sftp.write, connection: airports, path: "reports/wrong-${$properties.file}.csv", format: bytes, timeout: 1m}
                right:
                  - id: totals
                    type: sql.transform
                    statement: >-
                      SELECT day, carrier, airline, count(*) AS flights, sum(miles) AS miles, count(*) FILTER (late > 15) AS late,
                        round(avg(late), 1) AS minutes_late
                      FROM documents WHERE wrong IS NULL GROUP BY ALL ORDER BY ALL
                  - {id: total-rows, type: combine}
                  - id: offload
                    type: object.put
                    connection: lake
                    path: "month=${$properties.month}/airport=${$properties.airport}/totals.parquet"
                    format: parquet
                    layout: {columns: {day: DATE, flights: BIGINT, miles: BIGINT, late: BIGINT, minutes_late: DOUBLE}}
                    timeout: 1m
          done:
            - {id: away, type: sftp.move, connection: airports, path: "${path}", to: done/, timeout: 1m}
