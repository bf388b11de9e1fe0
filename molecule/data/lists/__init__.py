"""Build, index and merge lists of any length, in bounded memory."""
