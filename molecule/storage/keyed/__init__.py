"""The table of the keyed store, and the reader that the state machine uses.

A change stays in memory until it is flushed, and hides the stored row meanwhile, so every replica
reads the same value without waiting for a flush. Each replica decides from its own table, so it
must not mistake a damaged key for an absent one. The replicas therefore scan their tables as of one
log entry, and compare the sums of their checksums.
"""
