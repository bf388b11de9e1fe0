connection: warehouse
connector: sql
