"""Steps that split, group, join, sort or compare lists of documents."""
