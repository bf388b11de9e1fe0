"""Rules that several command handlers share: fencing, queues, gates and retention."""
