"""Command handlers for leadership, nodes, membership, upgrades and restores."""
