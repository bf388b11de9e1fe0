molecule: 2
process: refund-order
description: Refund an order. Large refunds need an approval.
owner: finance@example.com
trigger: {type: manual}
options: {track: {order: number}}
steps:
  - id: review
    type: approval
    when: total > 500
    show: {order: number, total: total, note: note}
    timeout: 2d
    on_timeout: reject
  - {id: approved, type: filter, if: total <= 500 or decision.choice = "approve"}
  - {id: refund, type: http.request, connection: payments, method: PUT, path: "/refunds/${number}", timeout: 10s}
