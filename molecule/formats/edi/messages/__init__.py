"""EDI message schemas, which turn segments into named, typed fields and back."""
