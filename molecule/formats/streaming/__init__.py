"""Read files of any size in bounded memory."""
