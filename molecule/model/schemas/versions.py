"""Define the REST API's models for versions."""

from pydantic import Field

from molecule.model.runtime.versions.guarantee_lines import Topic
from molecule.model.schemas.base_models import OpenShape


class TargetShape(OpenShape):
    """A connection that a process uses, and its address in this environment."""

    connection: str
    connector: str
    address: str


class EffectShape(OpenShape):
    """A step with an external effect. `digest` is a hash of the step's definition."""

    step: str
    type: str
    effect: str
    connection: str
    digest: str


class GuaranteeShape(OpenShape):
    """A line that states what happens once, what keeps its order, or which runs take turns.

    With the `topic` `unprotected`, it names a protection that is missing, and `fix` says how to add
    it. `steps` is empty if the line concerns the whole process. The wording may change.
    """

    topic: Topic
    steps: list[str]
    text: str
    fix: str


class VersionSources(OpenShape):
    """A process version with all its source files, as originally written."""

    process: str
    version: str
    put_at_ms: int
    actor: str
    active_in: list[str]
    effects: list[EffectShape]
    guarantees: list[GuaranteeShape] = Field(default=[])
    files: dict[str, str]


class EnvironmentFiles(OpenShape):
    """The active contents of an environment as repository files, by path."""

    environment: str
    files: dict[str, str]
    tests: dict[str, str] = Field(default={}, description="With `tests`: the saved test files.")
    differing: list[str] = Field(
        default=[], description="With `newest`: the files of which processes have different copies."
    )


class VersionDiff(OpenShape):
    """The unified diff between the files of two versions of a process."""

    process: str
    previous_version: str
    version: str
    diff: str


class UsedConnection(TargetShape):
    """A connection, the steps of one process that use it, and the cluster credentials it needs."""

    steps: list[str]
    credentials: list[str]


class UsedSchema(OpenShape):
    """A named schema in a process version. `version` is a digest of the schema's files."""

    name: str = Field(alias="schema")
    version: str
    kind: str = Field(description="`fields`, or the kind of its source file, such as `xsd`.")


class ProcessDependencies(OpenShape):
    """The connections of an active version, and the paths of its lookup tables."""

    process: str
    version: str
    connections: list[UsedConnection]
    lookup_tables: list[str]
    schemas: list[UsedSchema] = Field(default_factory=list)


class DependencyList(OpenShape):
    """The dependencies of each process that is active in an environment, by process name."""

    items: list[ProcessDependencies]
