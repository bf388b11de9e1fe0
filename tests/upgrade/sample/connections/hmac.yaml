connection: hmac
connector: http
auth:
  type: hmac
  signature: x-signature
  prefix: sha256=
  algorithm: sha256
  encoding: hex
  timestamp: x-time
  signed: "{x-time}.{body}"
