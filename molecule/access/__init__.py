"""Authorization: one pure policy used by every entry point. Layer 2; imports only `model`."""
