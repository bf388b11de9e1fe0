"""Read, write and validate XML."""
