molecule: 2
process: reconciliation
owner: bulk@example.com
trigger: {type: manual}
steps:
  - {id: sides, type: split, path: '[{"side": "orders"}, {"side": "theirs"}]'}
  - {id: name, type: set, set: {side: side}}
  - {id: read, type: file.read, connection: files, path: "${side}.csv", format: csv}
  - {id: tag, type: map, to: {id: order_id, side: $properties.side, row: $}}
  - {id: pairs, type: aggregate, by: {id: id}, list: {sides: side, rows: row}}
  - {id: different, type: filter, if: '$count(sides) = 1 or rows[0] != rows[1]'}
  - {id: what, type: map, to: {id: id, what: '$count(sides) = 2 ? "changed" : sides[0]'}}
  - {id: rows, type: combine, format: json_lines}
  - {id: write, type: file.write, connection: files, path: out/differences.jsonl, format: bytes}
