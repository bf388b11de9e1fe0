connection: ntlm
connector: http
auth:
  type: ntlm
  user: shop
