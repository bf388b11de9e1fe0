"""HTTP listeners under `/in/`, which turn requests into executions."""
