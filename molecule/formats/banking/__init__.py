"""The statement formats of banks that are not XML."""
