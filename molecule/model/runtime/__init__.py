"""States, codes and limits that describe executions, triggers and nodes at run time."""
