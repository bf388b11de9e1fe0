molecule: 2
process: notify-partner
description: Send a partner a signed notification that an article changed.
owner: shop@example.com
trigger: {type: manual}
steps:
  - {id: notify, type: http.request, connection: partner, method: PUT, path: /changes, timeout: 10s}
