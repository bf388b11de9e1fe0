molecule: 2
process: csv-load
owner: bulk@example.com
trigger: {type: manual}
steps:
  - {id: read, type: file.read, connection: files, path: orders.csv, format: csv,
     layout: {nulls: [""]}}
  - {id: wanted, type: filter, if: status != "cancelled"}
  - {id: row, type: map, to: {id: order_id, customer: customer_id, buyer: customer_name, city: city,
      country: $uppercase(country), status: status, pieces: quantity, price: unit_price,
      total: '$round_half_up($mul($mul(quantity, unit_price), $sub(1, discount ? discount : 0)), 2)',
      day: order_date, changed_at: updated_at, remark: note}}
  - {id: keep, type: sql.upsert, connection: target, table: sales, match: [id],
     exactly_once: true}
