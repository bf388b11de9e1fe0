process: take-edi-order
cases:
  - name: accepts and acknowledges a small order
    input:
      interchange: {e6: [{c1: BUYER}]}
      segments:
        - {tag: BEG, e3: [{c1: "4711"}]}
        - {tag: PO1, e2: [{c1: "12"}], e4: [{c1: "2.50"}], e7: [{c1: A-1}]}
        - {tag: PO1, e2: [{c1: "3"}], e4: [{c1: "0.99"}], e7: [{c1: B-7}]}
    answers:
      is-reserved: {done: {found: 1}, not_done: {found: 0}}
      is-written: {done: {found: 1}, not_done: {found: 0}}
      count: {id: 7}
    expect:
      effects:
        - {step: reserve, sent: [{number: "4711", article: A-1, pieces: 12}, {number: "4711", article: B-7, pieces: 3}]}
        - write
        - {step: count, sent: {number: "4711", answer: AD}}
        - {step: acknowledge, target: write out/4711.855}
  - name: rejects a large order after waiting for approval
    input:
      interchange: {e6: [{c1: BUYER}]}
      segments: [{tag: BEG, e3: [{c1: "4712"}]}, {tag: PO1, e2: [{c1: "12000"}], e4: [{c1: "2.50"}], e7: [{c1: A-1}]}]
    answers: {release: reject, count: {id: 8}}
    expect:
      effects: [{step: count, sent: {number: "4712", answer: RD}}, acknowledge]
  - name: releases the stock when the order cannot be stored
    input:
      interchange: {e6: [{c1: BUYER}]}
      segments: [{tag: BEG, e3: [{c1: "4713"}]}, {tag: PO1, e2: [{c1: "12"}], e4: [{c1: "2.50"}], e7: [{c1: A-1}]}]
    answers:
      is-reserved: {done: {found: 1}, not_done: {found: 0}}
      is-written: {done: {found: 1}, not_done: {found: 0}}
      write: {error: permanent}
      count: {id: 9}
    expect:
      effects: [reserve, give-back, {step: count, sent: {number: "4713", answer: RD}}, acknowledge]
