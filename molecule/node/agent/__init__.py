"""The agent, which runs this node's assignments in its worker processes."""
