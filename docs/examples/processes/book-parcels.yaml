molecule: 2
process: book-parcels
description: Book a day's parcels and list the rejected ones for review.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: booking
    type: try
    body:
      - {id: book, type: http.request, connection: carriers, method: PUT, path: "/parcels/${number}", timeout: 10s}
      - {id: label, type: file.write, connection: files, path: "labels/${number}.json", timeout: 10s}
    catch:
      - steps:
          - {id: why, type: map, to: {number: number, refused: $error.code}}
          - {id: list, type: combine, format: csv}
          - {id: tell, type: file.write, connection: files, path: "refused/${$execution.id}.csv", format: bytes, timeout: 10s}
          - {id: done, type: stop}
  - {id: travels, type: log, message: "${number} travels"}
