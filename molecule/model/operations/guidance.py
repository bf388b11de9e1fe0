"""Operations that help an author to find a component, a connection or a guide."""

from molecule.model.operations.declaration.base import SIGNED_IN, ReadOperation
from molecule.model.operations.declaration.parameters import LIMIT, Parameter
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import Route, Segment
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.declaration.tools import Tool
from molecule.model.operations.design import DESIGN
from molecule.model.schemas.design.guidance import (
    ComponentDetails,
    ComponentMatches,
    Guide,
    GuideList,
    UsableConnections,
)

_KINDS = "`step`, `operation` (a step that uses a connection), `trigger` or `connector`."

FIND_COMPONENTS = ReadOperation(
    "find_components",
    needs_worker=True,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.EDITING,
    query=(
        Parameter("q", "Words to find, such as `upsert rows`."),
        Parameter("kind", _KINDS),
        LIMIT,
    ),
    route=Route(
        "GET /components/search",
        "Search the steps, operations, triggers and connectors. The best match comes first.",
        tag="design",
        returns=ComponentMatches,
    ),
    tool=Tool("find-components", "Then read one with `get-component`.", defaults={"limit": 10}),
)
GET_COMPONENT = ReadOperation(
    "component",
    needs_worker=True,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.EDITING,
    query=(Parameter("kind", f"Needed only if several kinds have the type: {_KINDS}"),),
    route=Route(
        "GET /components/types/{component}",
        "Get the fields of a component, and an example.",
        name="get_component",
        tag="design",
        returns=ComponentDetails,
        segments=(Segment("component", 128, "Type of the component, such as `sql.upsert`."),),
    ),
    tool=Tool("get-component"),
)
LIST_GUIDES = ReadOperation(
    "guides",
    permission=SIGNED_IN,
    redact=False,
    runs=Local.EDITING,
    query=(Parameter("q", "Words to find. The best match comes first."), LIMIT),
    route=Route(
        "GET /guides",
        "List the how-to guides, each of which solves one task with a complete example.",
        name="list_guides",
        tag="design",
        returns=GuideList,
    ),
    tool=Tool("list-guides", "Read the closest one with `get-guide` before you write a process."),
)
GET_GUIDE = ReadOperation(
    "guide",
    permission=SIGNED_IN,
    redact=False,
    runs=Local.EDITING,
    route=Route(
        "GET /guides/{page:path}",
        "Get a guide or another page of the manual, as Markdown.",
        name="get_guide",
        tag="design",
        returns=Guide,
        segments=(
            Segment(
                "page", 512, "A guide's `page`, or a link in a page. It may end in `#SECTION`."
            ),
        ),
    ),
    tool=Tool("get-guide", "`README.md` is the manual's table of contents."),
)
LIST_USABLE_CONNECTIONS = ReadOperation(
    "usable_connections",
    needs_worker=True,
    permission=DESIGN,
    scope=Scope.PART_OF_ENVIRONMENT,
    redact=False,
    runs=Local.EDITING,
    route=Route(
        "GET /environments/{environment}/usable-connections",
        "List the connections that a draft can name, without their addresses and credentials.",
        tag="design",
        returns=UsableConnections,
        segments=(Segment("environment", 128, "Name of the environment."),),
    ),
    tool=Tool("list-connections", "A draft needs no files for these connections."),
)
