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
        catch:
          # Catching an outage holds the cursor back, so the next run gets the order again.
          - errors: [transient.definite, transient.unknown]
            steps: [{id: later, type: log, level: warning, message: "order ${id} waits for the next run: ${$error.message}"}]
          - steps: [{id: give-up, type: raise}]
        on_error: fail_document
