"""Documents in bulk: rows by column, lists of any length, and the record journal."""
