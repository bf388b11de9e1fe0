"""Request-response across sites: callers reach a site's HTTP listeners through its hub."""
