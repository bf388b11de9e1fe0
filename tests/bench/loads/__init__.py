"""Ordinary variations of a CSV load, each measured against the plain load."""
