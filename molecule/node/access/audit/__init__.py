"""Record requests in the audit log, and read, verify and expire its records."""
