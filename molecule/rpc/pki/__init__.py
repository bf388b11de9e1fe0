"""Create, sign, renew and describe the certificates of a cluster."""
