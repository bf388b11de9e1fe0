"""The deterministic Raft replica: elections, replication, keep-alives and membership."""
