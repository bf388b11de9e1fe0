"""Write a list of any length as one file, one batch at a time."""
