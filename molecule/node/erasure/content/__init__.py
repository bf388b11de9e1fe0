"""Find and remove one person's records inside stored content. All functions block."""
