"""Store the batches of an attempt: in encrypted temporary files, and then in the cluster."""
