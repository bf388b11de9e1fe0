molecule: 1
process: hand-over-parcels
description: Put packed parcels into queues for other processes to deliver.
owner: shop@example.com
trigger: {type: manual}
steps:
  - {id: hand, type: queue.put, queue: "${size}-parcels", key: customer}
