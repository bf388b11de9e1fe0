"""Values and interfaces that the whole Raft package shares: configurations, settings, outbox."""
