"""The throughput ceiling of one leader, with simulated worker nodes."""
