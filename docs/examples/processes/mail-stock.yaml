molecule: 2
process: mail-stock
description: Email the buyers a file of low-stock articles every Monday.
owner: shop@example.com
trigger: {type: schedule, cron: "0 6 * * 1"}
steps:
  - {id: few, type: sql.query, connection: store, statement: "SELECT article, stock FROM articles WHERE stock < 5", timeout: 10s}
  - {id: file, type: combine, format: csv}
  - id: tell
    type: mail.send
    connection: post
    from: Shop <shop@example.com>
    to: [buyers@example.com]
    subject: Nearly sold out
    text: Please see the attached list.
    attachments: [{name: "stock-${$trigger.date}.csv", media_type: text/csv}]
    effect: idempotent  # a duplicate email is better than none
    timeout: 30s
