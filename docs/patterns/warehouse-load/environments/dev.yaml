environment: dev
connections:
  files: {root: /srv/warehouse}
  shop: {url: "postgresql://molecule@shop.example.com/shop", tls: verify, password: "env:SHOP_PASSWORD"}
  warehouse: {url: "postgresql://molecule@warehouse.example.com/warehouse", tls: verify, password: "env:WAREHOUSE_PASSWORD"}
triggers:
  load-store-sales: on
  load-shop-sales: on
  export-sales-table: on
