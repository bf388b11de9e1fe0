molecule: 2
process: take-payout
description: Receive payouts from send-payout, rejecting any not signed with the shared key.
owner: bank@example.com
trigger: {type: http.listen, method: PUT, path: "/payouts/{signature}"}
options: {timeout: 1m}
steps:
  - id: guarded
    type: try
    body:
      - {id: check, type: data.verify, connection: bank-key, from: content, signature: signature}
      - {id: read, type: map, to: $parse(content)}
      - {id: show, type: data.decrypt, connection: bank-key, from: iban, associated: number, encoding: base64, charset: utf-8, output: {into: iban}}
      - {id: thank, type: respond, status: 200}
    catch:
      - errors: [bad_signature, not_decrypted]
        steps:
          - {id: refuse, type: respond, status: 403}
          - {id: over, type: stop}
