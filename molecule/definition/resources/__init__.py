"""Connections, environments, routes, tables and functions, and the results of building them."""
