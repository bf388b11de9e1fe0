"""The Raft log in memory and on disk: the journal, its record format and crash recovery."""
