molecule: 2
process: erp-read-totals
description: Output the `totals` of the shop's `orders`. An amount that cannot be compared yet is null.
owner: you@example.com
trigger: {type: called}
steps:
  - id: each
    type: branch
    into: read
    paths:
      totals:
        - {id: order, type: split, path: orders}
        - {id: documents, type: call, process: netsuite-read-order, on_error: fail}
        # The invoice follows the delivery, whether or not the order is paid.
        - id: amounts
          type: map
          to:
            id: id
            ordered: 'sale = null or booked.is_closed or (ordered = 0 and booked.is_billed) ? 0 : sale.total'
            invoiced: 'booked.is_billed and (invoiced != 0 or ordered = 0) ? booked.invoiced : null'
  - {id: totals, type: map, to: {"totals[]": read.totals}}
