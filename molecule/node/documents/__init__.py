"""Store, replicate and fetch payloads and process packages."""
