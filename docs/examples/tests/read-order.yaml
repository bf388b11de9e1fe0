process: read-order
cases:
  - name: converts text lines into an order
    input: ["7;A1;2\n7;B4;1\n"]
    trigger: {path: {partner: acme}}
    expect: {documents: [{number: "7", lines: [{article: A1, qty: 2}, {article: B4, qty: 1}]}]}
  - name: converts a basket into an order
    input: {basket: {id: "8", name: Ada, mail: Ada@example.com, items: [{sku: A1, count: 2}]}}
    trigger: {path: {partner: shop}}
    expect:
      documents: [{number: "8", buyer: {name: Ada, mail: ada@example.com}, lines: [{article: A1, qty: 2}]}]
  - name: leaves a normalized order unchanged
    input: {number: "9", lines: []}
    trigger: {path: {partner: shop}}
    expect: {documents: [{number: "9", lines: []}]}
