"""Operations for designing processes."""

from molecule.model.operations import SIGNED_IN, ReadOperation

LIST_COMPONENTS = ReadOperation("components", needs_worker=True, permission=SIGNED_IN, redact=False)
