"""The gateway operations for identities, permissions and tenants, one module per topic."""
