"""The ways in which a request names the environment and the process that it concerns."""

import enum


class Scope(enum.Enum):
    """The resource for which the caller needs an operation's permission."""

    CLUSTER = enum.auto()
    """The whole cluster. A grant that is limited to an environment or process is not enough."""
    FILTERED = enum.auto()
    """Any resource. The handler leaves out everything for which the caller lacks the permission."""
    SITES = enum.auto()
    """Like `FILTERED`, but a grant for a site is enough too. The handler checks each site."""
    ENVIRONMENT = enum.auto()
    """The whole environment in the name, which is `ENVIRONMENT` or `ENVIRONMENT/...`."""
    PART_OF_ENVIRONMENT = enum.auto()
    """Any process in the named environment. The handler checks each process that it touches."""
    DEPLOYMENT = enum.auto()
    """The process and the environment in the name, which is `ENVIRONMENT/PROCESS`."""
    PROCESS = enum.auto()
    """The named process, in the `environment` argument or in its only environment."""
    ANY_DEPLOYMENT = enum.auto()
    """The process in the name, `PROCESS` or `PROCESS/...`, in any one of its environments."""
    PROMOTION = enum.auto()
    """The named process in the `environment` argument.

    The caller must also be allowed to read the process's versions in `from_environment`.
    """
    EXECUTION = enum.auto()
    """The process of the named execution."""
    APPROVAL = enum.auto()
    """The process of the execution that waits for the named approval."""
    DEAD_LETTER = enum.auto()
    """The process of the named dead letter."""
    ALERT = enum.auto()
    """The environment and the process in the labels of the named alert."""
    BULK_SELECTION = enum.auto()
    """Like `FILTERED`, but like `BULK_ACTION` if the `id` argument names an existing one."""
    BULK_ACTION = enum.auto()
    """The processes of all items of the named bulk action."""
