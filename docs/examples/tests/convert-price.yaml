process: convert-price
cases:
  - name: fetches the rate once for two prices
    input:
      - {article: A1, country: FR, price: "10.00", currency: CHF, note: gone afterwards}
      - {article: B4, country: AT, price: "20.00", currency: CHF}
    answers: {ask: [{status: 200, body: {euro: "1.055"}}]}
    expect:
      documents: [{article: A1, country: France, euro: "10.55"}, {article: B4, country: Austria, euro: "21.10"}]
