"""Operations between a hub and its sites."""
