molecule: 2
process: layout-xml
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: xml
  layout:
    record: orders/order
    lists:
    - line
    namespace: urn:example:orders
    namespaces:
      x: urn:example:extra
    order:
      order:
      - id
      - line
