molecule: 2
process: book-trip
description: Book a flight and a hotel, and cancel the flight if no room is available.
owner: travel@example.com
trigger: {type: manual}
steps:
  - id: trip
    type: try
    each: false
    body:
      - id: flight
        type: http.request
        connection: carriers
        method: POST
        path: /bookings
        timeout: 10s
        verify:
          steps: [{id: booked, type: http.request, connection: carriers, path: "/bookings/of/${number}", timeout: 5s}]
          done_if: status = 200
          not_done_if: status = 404
        undo:
          - {id: give-back, type: http.request, connection: carriers, method: DELETE, path: "/bookings/of/${number}", timeout: 10s}
      - {id: hotel, type: http.request, connection: desk, method: PUT, path: "/rooms/${number}", timeout: 10s}
      - {id: sure, type: map, merge: true, to: {state: '"booked"'}}
    catch:
      - errors: [http_409]
        steps: [{id: full, type: map, merge: true, to: {state: '"no room"'}}]
