# The steps of each job. A job differs from `plain` in one ordinary way.
plain:
  - &read {id: read, type: file.read, connection: files, path: "${file}", format: csv, layout: {nulls: [""]}}
  - &wanted {id: wanted, type: filter, if: status != "cancelled"}
  - &row
    id: row
    type: map
    to: &sale {id: line_id, order_no: order_no, customer: customer_id, buyer: customer_name,
      country: $uppercase(country), status: status, pieces: quantity, price: unit_price, day: order_date,
      changed_at: updated_at, remark: note,
      total: '$round_half_up($mul($mul(quantity, unit_price), $sub(1, discount ? discount : 0)), 2)'}
  - &keep {id: keep, type: sql.upsert, connection: store, table: sales, match: [id], exactly_once: true}
tracked: [*read, *wanted, *row, *keep]
watched-folder: [*wanted, *row, *keep]

# Other transformations
distinct: [*read, *wanted, *row, {id: once, type: distinct, key: order_no}, *keep]
dedup: [*read, *wanted, *row, {id: once, type: dedup, key: order_no}, *keep]
optional-field: [*read, *wanted, {<<: *row, to: {<<: *sale, remark: 'note ? $trim(note)'}}, *keep]
script: [*read, *wanted, *row,
  {id: surname, type: script, code: 'return {**document, "buyer": document["buyer"].split(" ")[-1]}'}, *keep]
javascript: [*read, *wanted, *row,
  {id: surname, type: script, language: javascript,
   code: 'return {...document, buyer: document.buyer.split(" ").at(-1)}'}, *keep]
lookup-table: [*read, *wanted,
  {id: name, type: lookup, table: countries, by: country, set: {country_name: name}},
  {<<: *row, to: {<<: *sale, country: country_name}}, *keep]
sql-lookup: [*read, *wanted,
  {id: who, type: sql.lookup, connection: store, statement: "SELECT name FROM customers WHERE id = :id",
   parameters: {id: customer_id}, output: {into: known}},
  {<<: *row, to: {<<: *sale, buyer: known.name}}, *keep]

# Other database writes
insert: [*read, *wanted, *row, &insert {id: keep, type: sql.insert, connection: store, table: sales}]
bad-rows: [*read, *wanted, *row, {<<: *keep, on_error: dead_letter}]
header-upsert: [*read, *wanted, *row,
  {<<: *keep, id: header, table: headers, values: {id: order_no, customer: customer, day: day}}, *keep]
full-refresh: [{id: clear, type: sql.execute, connection: store, statement: DELETE FROM sales, exactly_once: true},
  *read, *wanted, *row, {<<: *insert, exactly_once: true}]
sql-update: [*read, *wanted, *row,
  {id: change, type: sql.execute, connection: store, statement: "UPDATE stock SET pieces = :pieces WHERE id = :id",
   parameters: {id: id, pieces: pieces}, exactly_once: true}]
delete-missing: [*read, *wanted, *row, {id: changes, type: diff, by: id},
  {id: remove, type: sql.delete, when: change = "removed", connection: store, table: sales, match: [id], values: {id: key}},
  {<<: *keep, when: change != "removed", values: value}]

# Files and requests
gzip: [*read, *wanted, *row, &csv {id: rows, type: combine, format: csv}, {id: pack, type: data.compress},
  &write {id: write, type: file.write, connection: files, path: out/sales.csv.gz, format: bytes}]
excel: [*read, *wanted, *row, {<<: *csv, format: excel}, {<<: *write, path: out/sales.xlsx}]
file-per-country: [*read, *wanted, *row, {id: name, type: set, set: {country: country}},
  {<<: *csv, by: country}, {<<: *write, path: "out/${$properties.country}.csv"}]
nested-orders: [*read, *wanted, *row,
  {id: orders, type: aggregate, by: {order_no: order_no}, sum: {total: total},
   list: {lines: '{"id": id, "pieces": pieces}'}},
  {<<: *csv, format: json_lines}, {<<: *write, path: out/orders.jsonl}]
post-each: [*read, *wanted, *row, &send {id: send, type: http.request, connection: api, method: POST, path: /sales}]
post-200: [*read, *wanted, *row, {id: some, type: combine, size: 200}, *send]

# Blocks
call: [*read, *wanted, {id: shared, type: call, process: to-sale}, *keep]
to-sale: [*row]
decision: [*read, *wanted, *row,
  &flag {id: large, type: decision, if: $number(pieces) > 15,
   then: [{id: flag, type: map, merge: true, to: {status: '"review"'}}]}, *keep]
decision-insert: [*read, *wanted, *row, *flag, *insert]
route: [*read, *wanted, *row,
  {id: region, type: route, by: country, default: [*keep],
   paths: {overseas: {is: [US, BR], steps: [{<<: *keep, id: abroad, table: overseas}]}}}]
branch: [*read, *wanted, *row,
  {id: both, type: branch, paths: {table: [*keep], archive: [*csv, {<<: *write, path: out/sales.csv}]}}]
try: [*read, *wanted, *row,
  {id: guarded, type: try, body: [*keep],
   catch: [{steps: [{id: note, type: log, level: error, message: "${$error.message}"}]}]}]
validate: [*read, *wanted, *row,
  {id: check, type: validate, rules: [{name: fewer than 20 pieces, that: $number(pieces) < 20}],
   rejected: [{<<: *keep, id: refuse, table: rejects, values: {id: id, reason: "$error.reasons[0].rule"}}]}, *keep]
