"""Quotas, promotion rules and the deployment history of environments."""
