"""Hide payloads from callers who lack the permission `payload.read`."""
