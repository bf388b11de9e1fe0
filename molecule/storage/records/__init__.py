"""Store record journals, and find the parts that hold a business key."""
