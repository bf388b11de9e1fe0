process: send-payout
cases:
  - name: encrypts the account and signs the content
    input: {number: P7, iban: DE02120300000000202051}
    answers: {send: {status: 200}}
    expect:
      documents:
        - content: '{"number":"P7","iban":"VsMmJCsK5v+wCo6Zd5pKnF2lvq2RlUTZsUOIlLuC84iGEsM0sHl5NOV9R27N14FTwAE="}'
          signature: 1505126cce0f02cdba8f108cf55d7b7341da70f83479d1376d5e5cd5a41dc7ea
      effects: [{step: send, target: PUT /payouts/1505126cce0f02cdba8f108cf55d7b7341da70f83479d1376d5e5cd5a41dc7ea}]
