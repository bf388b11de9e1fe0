"""On a hub, send a request that names no site to the clusters that it concerns."""
