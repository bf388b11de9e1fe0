"""Endpoints for operating the cluster itself: nodes, membership, backups and upgrades."""
