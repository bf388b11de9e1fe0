molecule: 2
process: match-payments
description: Find the unpaid invoices in a list of invoices and payments.
owner: finance@example.com
trigger: {type: manual}
steps:
  - {id: whole, type: assert, together: '"payment" in kind'}
  - id: match
    type: join
    others: kind = "payment"
    by: number
    rows: all
    missing: keep
    set: {"paid[]": amount}
  - {id: open, type: filter, if: $not($exists(paid))}
