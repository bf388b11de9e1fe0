"""Plan how a load records its progress, reads its source again and reports bad rows."""
