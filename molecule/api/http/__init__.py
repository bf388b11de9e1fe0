"""Request handling shared by all routes: parsing, errors, retries and the node client."""
