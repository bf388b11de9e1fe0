molecule: 2
process: take-orders
description: Make the ERP match each new or changed order of the shop, with its invoice, payment and refunds.
owner: you@example.com
trigger: {type: schedule, every: 1m}
options: {overlap: skip}
steps:
  - {id: changed, type: call, process: shop-list-changed-orders}
  - id: each
    type: foreach
    batch: never
    steps:
      # A retry or a repair starts here, so it reads both applications again and does what is missing.
      - id: order
        type: try
        retries: 1
        body:
          - {id: read, type: call, process: shop-read-order}
          - {id: save, type: call, process: erp-save-order}
          - {id: shipped, type: call, process: shop-mark-shipped, when: is_shipped}
        catch:
          # Catching an outage holds the cursor back, so the next run gets the order again.
          - errors: [transient.definite, transient.unknown]
            steps: [{id: later, type: log, level: warning, message: "order ${id} waits for the next run: ${$error.message}"}]
          - steps: [{id: give-up, type: raise}]
        on_error: fail_document
