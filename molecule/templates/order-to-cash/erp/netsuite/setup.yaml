note: NetSuite needs OneWorld, SuiteTax and Advanced Shipping. Create the non-inventory item SHOP-ROUNDING without tax, and one for each tax of shipping, fees and refunds, such as SHOP-SHIPPING-19. Your staff fulfills and invoices the orders.
values:
  netsuite_subsidiary: {title: Subsidiary, description: The internal ID of the subsidiary that gets new customers., example: "1"}
  netsuite_location: {title: Location, description: The internal ID of the location that ships the orders and has the shop's stock., example: "1"}
  netsuite_currency: {title: Currency, description: The ISO code of the currency of the shop's prices., example: EUR}
tables:
  taxes:
    description: The ending of the items for shipping, fees and refunds that NetSuite taxes at this rate, as in SHOP-SHIPPING-19. All rates of one line need the same ending.
    example: "19"
  payment-methods:
    description: The internal ID of the bank account that receives the money.
    example: "1"
