"""Hold documents by column, with one type per column, and encode them as batches."""
