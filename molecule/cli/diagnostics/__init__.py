"""Commands that diagnose a cluster: `doctor`, `top`, `why`, `postmortem` and `support`."""
