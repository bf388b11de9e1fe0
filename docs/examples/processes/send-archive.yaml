molecule: 2
process: send-archive
description: Wrap a text in the partner's envelope, compressed, base64-encoded and hashed.
owner: shop@example.com
trigger: {type: manual}
steps:
  - {id: hash, type: data.hash, from: text, output: {into: sum}}
  - {id: pack, type: data.compress, as: zlib, from: text, output: {into: text}}
  - {id: write, type: data.encode, as: base64, from: text, output: {into: text}}
  - id: envelope
    type: message
    value: {header: {from: shop, sha256: "${sum}"}, body: "${text}"}
  - {id: send, type: http.request, connection: desk, method: PUT, path: "/archive/${header.sha256}", timeout: 30s}
