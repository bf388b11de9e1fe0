"""Index, merge and pack the documents of lists of any length, in bounded memory."""
