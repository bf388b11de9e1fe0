"""Complete business jobs, each written as a process and as a plain script."""
