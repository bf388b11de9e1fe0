connection: payments
connector: http
auth: {type: bearer}
