connection: shop
connector: sql
