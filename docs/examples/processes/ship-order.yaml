molecule: 2
process: ship-order
description: Choose a carrier for each parcel and book it.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: carrier
    type: route
    by: country
    paths:
      heavy: {if: kilos > 30, steps: [{id: truck, type: map, merge: true, to: {carrier: '"truck"'}}]}
      near: {is: [DE, AT], steps: [{id: post, type: map, merge: true, to: {carrier: '"post"'}}]}
    default: [{id: plane, type: map, merge: true, to: {carrier: '"plane"'}}]
  - id: look
    type: decision
    if: $environment.values.audited
    then: [{id: seen, type: log, message: "${number} goes by ${carrier}"}]
  - id: book
    type: http.request
    connection: carriers
    method: PUT
    path: "/${carrier}/parcels/${number}"
    timeout: 10s
