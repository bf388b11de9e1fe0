connection: mail
connector: mail
