"""API requests and listener requests that a hub relays to a site."""
