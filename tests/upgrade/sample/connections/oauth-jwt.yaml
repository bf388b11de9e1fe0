connection: oauth-jwt
connector: http
auth:
  type: oauth2.jwt_bearer
  client: shop
  resource: api
  algorithm: PS256
  key_id: first
  params:
    tenant: north
  claims:
    sub: shop
