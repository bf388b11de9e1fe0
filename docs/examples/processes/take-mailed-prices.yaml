molecule: 2
process: take-mailed-prices
description: Store the price lists that suppliers email, and reply if the attachment is missing.
owner: shop@example.com
trigger: {type: mail, connection: post, folder: Prices, move_to: Taken}
steps:
  - id: any
    type: decision
    if: $count(attachments) > 0
    then:
      - {id: each, type: split, path: attachments}
      - {id: name, type: set, set: {name: name}}
      - {id: file, type: data.decode, as: base64, from: content}
      - {id: keep, type: file.write, connection: files, path: "prices/${$properties.name}", format: bytes, timeout: 10s}
    else:
      - id: ask
        type: mail.send
        connection: post
        from: Shop <shop@example.com>
        to: "${from.address}"
        subject: "Re: ${subject}"
        text: There was no file in your mail. Please send it again.
        in_reply_to: "${id}"
        effect: idempotent  # a duplicate email is better than none
        timeout: 30s
