process: take-mailed-prices
cases:
  - name: stores an email's attachments
    input:
      id: <1@example.com>
      from: {name: Ann, address: ann@example.com}
      subject: our prices
      attachments: [{name: cups.csv, media_type: text/csv, content: YSxiCg==}]
    expect: {effects: [{step: keep, target: write prices/cups.csv}]}
  - name: asks the sender for a missing attachment
    input: {id: <2@example.com>, from: {name: Ann, address: ann@example.com}, subject: our prices, attachments: []}
    expect: {effects: [{step: ask, target: mail to ann@example.com}]}
