"""Tasks that run only on the leader: leases, scheduling and assignment delivery."""
