"""ASGI middleware that wraps every request to the gateway."""
