"""A generated company of processes, which the benchmarks and the chaos runs share."""
