molecule: 2
process: parquet-export
owner: bulk@example.com
trigger: {type: manual}
steps:
  - {id: read, type: sql.query, connection: source, statement: SELECT * FROM orders}
  - {id: rows, type: combine, format: parquet, layout: {columns: {order_id: BIGINT, customer_id: INTEGER, customer_name: VARCHAR,
      city: VARCHAR, country: VARCHAR, status: VARCHAR, quantity: INTEGER,
      unit_price: "DECIMAL(10,2)", discount: "DECIMAL(4,2)", order_date: DATE,
      updated_at: TIMESTAMPTZ, note: VARCHAR}}}
  - {id: write, type: file.write, connection: files, path: out/orders.parquet, format: bytes}
