molecule: 2
process: xml-conversion
owner: bulk@example.com
trigger: {type: manual}
steps:
  - {id: read, type: file.read, connection: files, path: orders.xml, format: xml, layout: {record: orders/row}}
  - {id: row, type: map, to: {id: order_id._, buyer: customer_name._, country: $uppercase(country._), label: 'city._ & "/" & status._', price: unit_price._}}
  - {id: rows, type: combine, format: json_lines}
  - {id: write, type: file.write, connection: files, path: out/differences.jsonl, format: bytes}
