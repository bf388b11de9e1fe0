connection: session
connector: http
auth:
  type: session
  path: /login
  user: shop
  format: json
  user_field: name
  password_field: secret
  fields:
    company: north
  login_page: /sign-in
  expired_status: 403
  logout: /logout
  logout_method: DELETE
