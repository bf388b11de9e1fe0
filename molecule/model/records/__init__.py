"""The record journal and the balance of an execution, and what can be read from them."""
