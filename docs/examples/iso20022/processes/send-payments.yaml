molecule: 2
process: send-payments
owner: treasury
description: Validate a payment file, then sign and encrypt it for the bank.
trigger: {type: manual}
steps:
  - {id: check, type: xml.validate, xsd: schemas/pain.001.xsd, from: xml}
  - {id: encrypt, type: pgp.encrypt, connection: bank, sign: true, from: xml, output: {into: message}}
  - id: send
    type: file.write
    connection: outbox
    path: ${id}.xml.asc
    format: text
    content: ${message}
    timeout: 10s
