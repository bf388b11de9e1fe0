"""The `mail` connector and its operations over SMTP and IMAP."""
