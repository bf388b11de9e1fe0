"""Encrypt credentials for the replicated state and decrypt them where they are used."""
