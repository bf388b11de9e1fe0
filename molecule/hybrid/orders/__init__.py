"""Standing orders: the pauses and resumes that a hub delivers to its sites later."""
