"""How throughput and the leader's CPU time change with the load and the cluster's size."""
