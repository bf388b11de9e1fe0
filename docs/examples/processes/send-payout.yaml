molecule: 2
process: send-payout
description: Send the bank a signed payout with an encrypted account number.
owner: shop@example.com
trigger: {type: manual}
steps:
  - {id: hide, type: data.encrypt, connection: bank-key, from: iban, associated: number, encoding: base64, output: {into: iban}}
  - {id: write, type: map, to: {content: $serialize($)}}
  - {id: sign, type: data.sign, connection: bank-key, from: content, output: {into: signature}}
  - {id: send, type: http.request, connection: bank, method: PUT, path: "/payouts/${signature}", timeout: 10s}
