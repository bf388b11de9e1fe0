"""Work out what the steps of a process make of each replicated table."""
