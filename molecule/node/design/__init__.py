"""The node's side of the design API: drafts, and requests that a worker carries out."""
