"""Workloads that replicate PostgreSQL tables with `sql.replicate`."""
