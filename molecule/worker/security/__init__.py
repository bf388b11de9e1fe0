"""Credentials, node-local secrets and their redaction."""
