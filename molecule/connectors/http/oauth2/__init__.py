"""OAuth2 access tokens for the `http`, `mail` and `kafka` connectors."""
