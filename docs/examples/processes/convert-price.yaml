molecule: 2
process: convert-price
description: Convert prices to euros, caching exchange rates in the worker.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: prices
    type: foreach
    steps:
      - {id: known, type: cache.get, cache: rates, key: currency, output: {into: rate}}
      - id: ask
        type: http.request
        when: rate = null
        connection: bank
        path: "/rates/${currency}"
        timeout: 5s
        output: {into: rate}
      - {id: remember, type: cache.put, cache: rates, key: currency, value: "${rate}", for: 1h}
      - {id: country, type: lookup, table: countries, by: country, set: {country: name}}
      - id: shape
        type: map
        to: {article: article, country: country, euro: "$round_half_up(price * rate.euro, 2)"}
