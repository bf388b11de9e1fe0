"""Delivery of notifications through the routes of each environment."""
