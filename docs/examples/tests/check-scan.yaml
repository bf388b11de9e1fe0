process: check-scan
cases:
  - name: restores the text after the review
    input: {number: "7", text: a long text}
    signals: [{name: looked, correlation: "7", value: {by: Ada}}]
    answers: {take: [a long text]}
    expect: {documents: [{number: "7", looked: {by: Ada}, text: a long text}]}
