"""Compare batched loops with one iteration at a time, on real tables."""
