"""The types and helpers that HTTP steps and listeners share."""
