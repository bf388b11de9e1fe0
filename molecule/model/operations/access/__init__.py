"""Operations on users, roles and the audit log."""
