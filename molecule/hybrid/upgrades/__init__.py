"""Carry a signed release bundle from a hub to its sites, and install it node by node."""
