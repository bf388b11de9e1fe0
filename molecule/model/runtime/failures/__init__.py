"""The codes, causes and details with which a failure is described."""
