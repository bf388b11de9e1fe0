# This repository is parsed but never run. It uses the fields that no JSON Schema describes.
# Keep one field per line: a validation error is matched to its field by line number.
environment: sample
require_replay: on
values:
  region: north
triggers:
  listen: on
  watch: off
connections:
  api-key: {base_url: "https://example.com", credential: "env:SAMPLE"}
  basic: {base_url: "https://example.com", credential: "file:/run/secrets/sample"}
  files: {root: /srv/sample}
  hmac: {base_url: "https://example.com", credential: sample}
  mail: {smtp: "smtp://mail.example.com"}
  oauth: {base_url: "https://example.com", credential: sample, token_url: "https://example.com/token"}
  oauth-jwt: {base_url: "https://example.com", credential: sample, token_url: "https://example.com/token"}
  erp: {base_url: "https://example.com"}
  orders: {base_url: "https://example.com"}
  shop: {base_url: "https://example.com"}
  service: {base_url: "https://example.com", credential: sample}
  session: {base_url: "https://example.com", credential: sample}
  ntlm: {base_url: "https://example.com", credential: sample}
routes:
  hook:
    by: webhook
    connection: service
    path: /alerts
    alerts: [page, ticket]
    processes: [listen]
    cluster: false
    group: 20s
    repeat: 2h
    resolved: false
    heartbeat: 1m
    rate:
      limit: 20
      per: 1h
    quiet:
      from: "22:00"
      to: "07:00"
      zone: Europe/Berlin
    escalate:
      after: 15m
      to: pager
  pager:
    by: pagerduty
    connection: service
    credential: "env:SAMPLE"
  chat:
    by: slack
    failures: true
    error_messages: false
    connection: service
    credential: "env:SAMPLE"
  mail:
    by: mail
    connection: mail
    from: shop@example.com
    to: [operators@example.com]
