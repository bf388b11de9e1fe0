"""Commands for accepted work: executions, approvals, dead letters and bulk actions."""
