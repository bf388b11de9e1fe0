/** The draft that the pictures of the designer and the mapper show. */

const PROCESS = `molecule: 1
process: invoice-order
description: Turn a shop order into an invoice.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: to-invoice
    type: map
    to:
      number: '"INV-" & order_id'
      customer:
        name: buyer.company
        email: $lowercase(buyer.email)
        country: buyer.address.country
      lines: 'items.{"article": sku, "quantity": $number(qty), "price": unit_price}[]'
      total: $sum(items.($number(qty) * unit_price))
  - id: is-large
    type: decision
    if: total > 1000
    then:
      - id: ask-deposit
        type: map
        merge: true
        to: {deposit: total * 0.3}
    else:
      - {id: note, type: log, message: "No deposit for \${number}"}
  - id: send
    type: http.request
    connection: crm
    method: PUT
    path: /invoices/\${number}
    timeout: 10s
`;

const ORDER = {
  order_id: "10452",
  buyer: {
    company: "Example Cycles",
    email: "Orders@Example.com",
    address: { city: "Leipzig", country: "DE" },
  },
  items: [
    { sku: "FRAME-54", qty: "3", unit_price: 420 },
    { sku: "WHEEL-28", qty: "6", unit_price: 85 },
  ],
};

export const DRAFT = {
  environment: "dev",
  process: "invoice-order",
  files: { "processes/invoice-order.yaml": PROCESS },
  sample_data: {
    sample: { origin: "order.json", documents: [{ value: ORDER }] },
    answers: { send: { status: 200, body: { accepted: true } } },
  },
};
