molecule: 2
process: remind-debtors
description: Remind debtors every morning, and log a message if there are none.
owner: finance@example.com
trigger: {type: schedule, cron: "0 7 * * *"}
steps:
  - {id: unpaid, type: sql.query, connection: store, statement: "SELECT number, customer FROM invoices WHERE state = 'open'", timeout: 10s}
  - {id: remind, type: http.request, connection: desk, method: PUT, path: "/reminders/${number}", timeout: 10s}
  - {id: nobody, type: log, when_empty: run, when: $exists(number) = false, message: everybody has paid}
