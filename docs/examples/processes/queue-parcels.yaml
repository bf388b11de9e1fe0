molecule: 2
process: queue-parcels
description: Put packed parcels into queues for other processes to deliver.
owner: shop@example.com
trigger: {type: manual}
steps:
  - {id: enqueue, type: queue.put, queue: "${size}-parcels", key: customer}
