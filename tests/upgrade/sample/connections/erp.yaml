connection: erp
connector: odata
options:
  version: v4
