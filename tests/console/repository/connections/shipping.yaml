connection: shipping
connector: http
