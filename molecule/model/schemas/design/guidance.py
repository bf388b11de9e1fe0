"""Define the REST API's models for finding components, connections and guides."""

from pydantic import Field

from molecule.model.schemas.base_models import Shape
from molecule.model.schemas.design.component_models import FieldSchema


class ComponentSummary(Shape):
    """A component without its fields. A type is unique within its kind."""

    type: str
    kind: str
    summary: str
    connector: str | None = Field(description="The connector of the connection that it uses.")
    installed: bool = Field(description="Whether at least one node can run it.")


class ComponentMatches(Shape):
    """The best matches of a search. `total` counts all matches."""

    items: list[ComponentSummary]
    total: int


class ComponentDetails(ComponentSummary):
    """A component, with everything that a file can set for it."""

    example: str = Field(description="An example in YAML, without an `id`.")
    effect: str | None = Field(description="`pure`, `idempotent` or `once`, if it is fixed.")
    reads_outside: bool = Field(description="Whether a test needs a response for it.")
    addresses: list[str] = Field(description="A connector's fields that only environments set.")
    fields: FieldSchema = Field(description="Its own fields, and the shared ones that it accepts.")


class GuideSummary(Shape):
    """A guide's path in the manual, its title and its first paragraph."""

    page: str
    title: str
    summary: str


class GuideList(Shape):
    """The guides, or the best matches of a search."""

    items: list[GuideSummary]


class Guide(Shape):
    """A page of the manual, or one section. Its links are paths from the manual's root."""

    page: str
    text: str
    more: list[str] = Field(description="Links to the sections that did not fit into `text`.")


class UsableConnection(Shape):
    """A connection that a step or trigger can name."""

    connection: str
    connector: str
    scheme: str = Field(
        description="Its URL's scheme, such as `postgresql`. Empty if it has none, or several."
    )


class UsableConnections(Shape):
    """The connections of an environment that the caller may use or read, by name."""

    items: list[UsableConnection]
