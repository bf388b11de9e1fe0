molecule: 2
process: session
steps:
- id: read
  type: http.request
  connection: session
  path: /
  timeout: 5s
- id: log-in
  type: http.request
  connection: ntlm
  path: /
  timeout: 5s
