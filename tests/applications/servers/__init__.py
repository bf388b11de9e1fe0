"""Runs the real applications that the peers use."""
