connection: oauth
connector: http
auth:
  type: oauth2.client_credentials
  client: shop
  scope: orders
  audience: api
  as: form
