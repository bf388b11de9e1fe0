process: total-flights
cases:
  - name: totals are uploaded, invalid rows are reported, and the file is moved
    trigger: {date: "2013-02-01"}
    answers:
      files: [[{path: flights-2013-01-EWR.csv.gz}]]
      read:
        - - {year: "2013", month: "1", day: "1", carrier: UA, flight: "1545", dep_delay: "2", distance: "1400"}
          - {year: "2013", month: "1", day: "1", carrier: "ua ", flight: "1714", dep_delay: "17", distance: "1416"}
          - {year: "2013", month: "1", day: "1", carrier: AA, flight: "1141", dep_delay: NA, distance: "1089"}
          - {year: "2013", month: "1", day: "1", carrier: ZZ, flight: "725", dep_delay: "-1", distance: "1576"}
    expect:
      effects:
        - step: report
          target: write reports/wrong-2013-01-EWR.csv
          sent: "day,carrier,flight,wrong\r\n2013-01-01,AA,1141,never left\r\n2013-01-01,ZZ,725,no such airline\r\n"
        - {step: offload, target: write month=2013-01/airport=EWR/totals.parquet}
        - {step: away, target: move flights-2013-01-EWR.csv.gz to done/flights-2013-01-EWR.csv.gz}
  - name: an unreadable file stays in place and does not block the others
    trigger: {date: "2013-02-01"}
    answers:
      files: [[{path: flights-2013-01-EWR.csv.gz}, {path: flights-2013-01-JFK.csv.gz}]]
      read:
        - {error: data}
        - [{year: "2013", month: "1", day: "1", carrier: UA, flight: "1545", dep_delay: "2", distance: "1400"}]
    expect:
      effects: [offload, away]
      dead_letters: [{step: read, code: data, document: {path: flights-2013-01-EWR.csv.gz, month: 2013-01, airport: EWR}}]
  - name: a run without files succeeds
    answers: {files: [[]]}
    expect: {effects: []}
