process: send-payout
cases:
  - name: encrypts the account and signs the content
    input: {number: P7, iban: DE02120300000000202051}
    answers: {send: {status: 200}}
    expect:
      documents:
        - content: '{"iban":"VsMmJCsK5v+wCo6Zd5pKnF2lvq2RlUTZsUOIlLuC84iGEsM0sHl5NOV9R27N14FTwAE=","number":"P7"}'
          signature: 448e1a2f5506c05a8938792bdc447d8a0d2a959b05fc451377caa00462c22683
      effects: [{step: send, target: PUT /payouts/448e1a2f5506c05a8938792bdc447d8a0d2a959b05fc451377caa00462c22683}]
