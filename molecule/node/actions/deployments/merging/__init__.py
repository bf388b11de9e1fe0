"""Collect the three sides of each kind of deployment, merge them, and record the new bases."""
