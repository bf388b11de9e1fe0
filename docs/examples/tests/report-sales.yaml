process: report-sales
cases:
  - name: lists the country with the highest sales first
    trigger: {date: "2026-03-01"}
    answers:
      sold: [[{country: FR, amount: "9.50"}, {country: DE, amount: "5.20"}, {country: DE, amount: "5.30"}]]
    expect:
      effects: [{step: write, sent: "country,orders,amount\r\nDE,2,10.50\r\nFR,1,9.50\r\n"}]
  - name: writes no report on a day without sales
    trigger: {date: "2026-03-01"}
    answers: {sold: [[]]}
    expect: {effects: []}
