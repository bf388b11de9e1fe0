"""Operations on environments as tenants."""

from molecule.model.operations import SIGNED_IN, ReadOperation

LIST_ENVIRONMENTS = ReadOperation("environments", permission=SIGNED_IN, whole_list=True)
GET_ENVIRONMENT = ReadOperation("environment", permission=SIGNED_IN)
