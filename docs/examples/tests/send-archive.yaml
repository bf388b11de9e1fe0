process: send-archive
cases:
  - name: wraps the text in the envelope
    input: {text: molecule}
    answers: {send: {status: 201}}
    expect:
      documents:
        - header: {from: shop, sha256: cd282cd375dcc40a9fa0f06a7b72f24b7cacb587af40aea3f53227cbd6cb1124}
          body: eJzLzc9JTS7NSQUADyIDVw==
      effects: [send]
