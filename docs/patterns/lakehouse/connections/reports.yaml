connection: reports
connector: sql
