"""Read and write CSV and other delimited text. Start with `reading.py`."""
