molecule: 2
process: receive-edi
description: Validates and acknowledges the buyer's 850 orders, and starts one execution for each.
owner: sales@example.com
trigger: {type: as2.listen, connection: buyer-as2}
steps:
  - {id: receive, type: edi.receive, connection: buyer, schema: x12-850, timeout: 60s}
  - {id: fulfil, type: dispatch, process: fulfil-order}
