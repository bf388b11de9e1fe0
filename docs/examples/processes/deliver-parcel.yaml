molecule: 2
process: deliver-parcel
description: Start one execution per queued parcel, in order per customer.
owner: shop@example.com
trigger: {type: queue, queue: small-parcels}
steps:
  - {id: tell, type: http.request, connection: carriers, method: PUT, path: "/deliveries/${id}", timeout: 10s}
