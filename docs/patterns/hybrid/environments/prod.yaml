environment: prod
strict: true
# The hub uses the top-level settings, and each site overrides some of them.
connections:
  database: {url: "sqlite:////srv/reports.db"}
triggers: {record-totals: on}
sites:
  warehouse:
    values: {subscriber: store}
    connections:
      database: {url: "postgresql://molecule@db.warehouse.example.com/stock", tls: verify, password: database-password}
    triggers: {reserve-stock: on, send-stock-change: on, send-totals: on, record-totals: off}
  store:
    connections:
      database: {url: "sqlite:////srv/store.db"}
    triggers: {record-stock-change: on, record-totals: off}
