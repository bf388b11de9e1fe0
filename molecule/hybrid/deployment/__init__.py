"""Central deployment: attached environments, staged rollouts and site credentials."""
