"""Join the cluster, change its members and discover the leader."""
