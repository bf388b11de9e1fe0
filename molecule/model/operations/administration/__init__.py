"""Operations on the cluster itself, its nodes and its standby location."""
