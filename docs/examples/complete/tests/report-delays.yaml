process: report-delays
cases:
  - name: writes one report from two files and another for invalid rows
    trigger: {date: "2013-01-02"}
    answers:
      files: [[{path: flights-1.csv.gz}, {path: flights-2.csv.gz}]]
      read:
        - - {year: "2013", month: "1", day: "1", carrier: UA, flight: "1545", dep_delay: "2"}
          - {year: "2013", month: "1", day: "1", carrier: "ua ", flight: "1714", dep_delay: "5"}
        - - {year: "2013", month: "1", day: "1", carrier: AA, flight: "1141", dep_delay: NA}
          - {year: "2013", month: "1", day: "1", carrier: ZZ, flight: "725", dep_delay: "-1"}
    expect:
      effects:
        - {step: write-wrong, sent: "day,flight,broken\r\n2013-1-1,AA1141,it left\r\n"}
        - {step: write, sent: "carrier,airline,flights,late,latest\r\nUA,United Air Lines,2,3.5,5\r\nZZ,ZZ,1,-1.0,-1\r\n"}
        - {step: away, target: move flights-1.csv.gz to done/flights-1.csv.gz}
        - away
  - name: leaves an unreadable file in place and processes the others
    trigger: {date: "2013-01-02"}
    answers:
      files: [[{path: flights-1.csv.gz}, {path: flights-2.csv.gz}]]
      read:
        - {error: data}
        - - {year: "2013", month: "1", day: "1", carrier: UA, flight: "1545", dep_delay: "2"}
    expect:
      effects: [write, away]
      dead_letters: [{step: read, code: data, document: {path: flights-1.csv.gz}}]
  - name: reports a night without files
    answers: {files: [[]]}
    expect: {error: empty}
