"""Connector internals that are imported only when a connection is opened."""
