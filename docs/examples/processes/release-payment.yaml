molecule: 2
process: release-payment
description: Require approval for large payments, and reject them after two days without a decision.
owner: finance@example.com
trigger: {type: manual}
steps:
  - id: release
    type: approval
    when: total > 1000
    show: {order: number, total: total}
    timeout: 2d
    on_timeout: reject
    notify: buyers
  - {id: released, type: filter, if: total <= 1000 or decision.choice = "approve"}
  - {id: pay, type: http.request, connection: bank, method: PUT, path: "/payments/${number}", timeout: 10s}
