environment: dev
connections:
  erp: {url: "postgresql://molecule@erp.example.com/erp", tls: verify, password: "env:ERP_PASSWORD", hash_key: "env:HASH_KEY"}
  shop: {url: "mariadb://molecule@shop.example.com/shop", tls: verify, password: "env:SHOP_PASSWORD", hash_key: "env:HASH_KEY"}
  reports: {url: "postgresql://molecule@reports.example.com/reports", tls: verify, password: "env:REPORTS_PASSWORD"}
  delta-lake: {url: "s3://lake/erp", region: eu-central-1, access_key: molecule, credential: "env:LAKE_SECRET"}
  iceberg-lake:
    url: "s3://lake/shop"
    region: eu-central-1
    access_key: molecule
    credential: "env:LAKE_SECRET"
    catalog: "https://catalog.example.com"
    catalog_credential: "env:CATALOG_TOKEN"
triggers:
  replicate-erp: on
  replicate-shop: on
