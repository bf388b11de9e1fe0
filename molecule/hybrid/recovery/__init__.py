"""Keep a restored or new hub from undoing what its sites know."""
