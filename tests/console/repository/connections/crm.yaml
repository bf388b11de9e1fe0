connection: crm
connector: http
