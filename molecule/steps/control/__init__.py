"""Control-flow steps: branching, loops, calls and error handling."""
