environment: prod
connections:
  bank: {base_url: "http://bank:8099", tls: "off"}
  files: {root: /files}
triggers: {pay: on, pay-now: on}
