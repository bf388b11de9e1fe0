"""Fault injectors for real processes. Each fault is injected, confirmed and healed."""
