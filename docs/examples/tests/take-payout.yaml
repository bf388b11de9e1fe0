process: take-payout
cases:
  - name: verifies and decrypts a payout from send-payout
    input:
      content: '{"iban":"VsMmJCsK5v+wCo6Zd5pKnF2lvq2RlUTZsUOIlLuC84iGEsM0sHl5NOV9R27N14FTwAE=","number":"P7"}'
      signature: 448e1a2f5506c05a8938792bdc447d8a0d2a959b05fc451377caa00462c22683
    expect:
      documents: [{number: P7, iban: DE02120300000000202051}]
      answer: {status: 200}
  - name: rejects a payout whose number was altered
    input:
      content: '{"iban":"VsMmJCsK5v+wCo6Zd5pKnF2lvq2RlUTZsUOIlLuC84iGEsM0sHl5NOV9R27N14FTwAE=","number":"P8"}'
      signature: 448e1a2f5506c05a8938792bdc447d8a0d2a959b05fc451377caa00462c22683
    expect:
      documents: []
      answer: {status: 403}
