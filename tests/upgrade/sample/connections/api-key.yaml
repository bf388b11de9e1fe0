connection: api-key
connector: http
auth:
  type: api_key
  header: X-Key
