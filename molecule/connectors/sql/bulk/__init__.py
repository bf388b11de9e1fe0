"""Write and read many rows at a time.

A batch starts with 1,024 documents, or 64 for a lookup, and grows while the database spends less
than about two seconds on its rows. Time spent on round trips does not make a batch smaller. On
PostgreSQL, `exactly_once` adds one round trip to a step's first batch, and two to each batch of a
resumed step.
"""
