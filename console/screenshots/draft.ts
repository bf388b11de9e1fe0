/** The draft that the pictures of the designer and the mapper show. */

const PROCESS = `molecule: 2
process: invoice-order
description: Turn a shop order into an invoice.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: to-invoice
    type: map
    to:
      number: '"INV-" & id'
      customer:
        name: buyer.company
        email: $lowercase(buyer.email)
        address:
          city: delivery.city
          country: delivery.country
          postcode: delivery.zip
      lines[]: 'items.{"article": code, "price": price, "quantity": $number(qty)}'
      total: $number(payment.amount)
  - id: check
    type: validate
    schema:
      required: [number, customer, lines, total]
      properties:
        number: {type: string}
        customer:
          properties:
            name: {type: string}
            email: {type: string}
            address:
              properties:
                city: {type: string}
                country: {type: string}
                postcode: {type: string}
        lines:
          items:
            properties:
              article: {type: string}
              price: {type: number}
              quantity: {type: number}
        total: {type: number}
  - id: is-due
    type: decision
    if: total > 0
    then:
      - id: send
        type: http.request
        connection: crm
        method: PUT
        path: /invoices/\${number}
    else:
      - {id: note, type: log, message: "Nothing is due for \${number}"}
`;

const ORDER = {
  id: "10452",
  buyer: { company: "Example Cycles", email: "Orders@Example.com" },
  delivery: { city: "Leipzig", country: "DE", zip: "04109" },
  items: [
    { code: "FRAME-54", price: 420, qty: "3" },
    { code: "WHEEL-28", price: 85, qty: "6" },
  ],
  payment: { amount: "1770.00", method: "invoice" },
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
