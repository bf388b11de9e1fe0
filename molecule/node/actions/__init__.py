"""The write side of the API: authorize, validate and propose each change."""
