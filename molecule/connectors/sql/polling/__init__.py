"""Find the new and changed rows of a table by querying it."""
