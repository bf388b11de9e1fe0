molecule: 2
process: report-deliveries
description: Mark an order as shipped in the shop once the ERP has delivered all of it.
owner: you@example.com
trigger: {type: schedule, every: 1m}
options: {overlap: skip}
steps:
  - {id: delivered, type: call, process: erp-list-shipped-orders}
  - id: each
    type: foreach
    batch: never
    steps:
      - id: order
        type: try
        retries: 1
        body: [{id: mark, type: call, process: shop-mark-shipped}]
        catch: [{steps: [{id: give-up, type: raise}]}]
        on_error: fail_document
