molecule: 2
process: report-shortage
description: Notify the buyers about articles that are running out.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: tell
    type: notify
    when: stock < 10
    route: buyers
    severity: ticket
    title: "Only ${stock} left of ${article}"
