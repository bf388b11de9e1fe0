"""Hubs and sites: the link between two clusters, and the features that use it."""
