molecule: 2
process: dispatch-pallet
description: Book a carrier for a pallet, and announce it to the depot.
owner: logistics@example.com
trigger: {type: manual}
options: {track: {order: number}}
steps:
  - {id: book, type: http.request, connection: carrier, method: PUT, path: "/shipments/${number}", timeout: 60s}
  - {id: announce, type: site.send, site: depot-leeds, process: expect-pallet}
