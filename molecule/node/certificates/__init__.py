"""Load, renew and sign the TLS certificates of nodes."""
