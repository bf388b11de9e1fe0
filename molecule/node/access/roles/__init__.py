"""Manage custom roles and grants, and answer permission checks."""
