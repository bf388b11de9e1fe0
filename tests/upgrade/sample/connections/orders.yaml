connection: orders
connector: soap
