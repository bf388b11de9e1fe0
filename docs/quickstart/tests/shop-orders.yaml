process: shop-orders
cases:
  - name: stores one row for each item
    input:
      - {id: 1001, items: [{sku: tea, quantity: 3, price: "4.10"}, {sku: cup, quantity: 1, price: 7}]}
    expect:
      documents:
        - {order_no: 1001, sku: TEA, total: 12.3}
        - {order_no: 1001, sku: CUP, total: 7}
      effects: [store, store]
