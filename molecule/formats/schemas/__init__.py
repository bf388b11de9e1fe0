"""Named schemas: read their files, and conform values to their shapes."""
