connection: bank-key
connector: data
options: {encoding: base64}
