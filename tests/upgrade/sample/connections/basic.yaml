connection: basic
connector: http
auth:
  type: basic
  user: shop
