molecule: 2
process: probe
description: Logs one line. The demo submits it to measure when the cluster accepts work again.
owner: ops@example.com
trigger:
  type: manual
steps:
  - id: note
    type: log
    message: accepted
