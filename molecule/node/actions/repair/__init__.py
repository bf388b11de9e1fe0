"""Gather the facts for the repair planner, and turn its plans into commands."""
