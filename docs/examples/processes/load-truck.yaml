molecule: 2
process: load-truck
description: Load up to 40 queued large parcels onto a truck twice a day.
owner: shop@example.com
trigger: {type: schedule, cron: "0 8,15 * * *", zone: Europe/Berlin}
steps:
  - {id: fetch, type: queue.get, queue: large-parcels, max: 40}
  - {id: load, type: aggregate, count: parcels, list: {ids: id}}
  - {id: book, type: http.request, connection: carriers, method: PUT, path: "/trucks/${$trigger.nominal}", timeout: 10s}
