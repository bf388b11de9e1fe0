"""The `mcp` trigger: AI agents start executions by calling the process as a tool."""

from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import TriggerContext
from molecule.formats.schemas.json_schema import Schema
from molecule.model.errors import InvalidConfig
from molecule.model.operations.mcp import KEY_ARGUMENT

_NO_ARGUMENTS: Final = {"type": "object", "additionalProperties": False}


@trigger(
    "mcp",
    Spec(
        title="Tool for AI agents",
        icon="bot",
        search_terms=("llm",),
        summary="Offer the process to AI agents as a tool of the cluster's MCP endpoint.",
        fields={
            "description": Field.text(
                "What the tool does and when to use it. The agent's model reads this text."
            ),
            "schema": Field.schema(
                "Name of the schema of the tool's arguments, or a JSON Schema with `type: object`. "
                "The arguments become the input document. Without a schema, the tool takes none."
            ),
        },
        errors="A call whose arguments do not match the schema starts no execution.",
        across_failover="Every voter serves the tool, so nothing moves.",
        example=Example(
            config=(
                "type: mcp\ndescription: Look up an order by its number.\n"
                "schema: {type: object, properties: {order: {type: string}}, required: [order]}"
            )
        ),
    ),
)
class McpTool(CoreCapabilities, standard=True):
    """Holds the tool's definition, which the gateways serve. The trigger never runs."""

    data_flow = DataFlow(Extent.WHOLE)
    serves_tool = True

    def __init__(self, config: Config) -> None:
        declared: Schema | None = config.anything("schema")
        schema: Any = _NO_ARGUMENTS if declared is None else declared.source
        if not isinstance(schema, dict) or schema.get("type") != "object":
            raise InvalidConfig("schema: a tool's arguments are an object; add `type: object`")
        if KEY_ARGUMENT in (*schema.get("properties", ()), *schema.get("required", ())):
            raise InvalidConfig(
                f"schema: every tool already has the argument {KEY_ARGUMENT}; rename the property"
            )
        self.tool = {"description": config.text("description"), "schema": schema}

    async def run(self, context: TriggerContext) -> None:
        """Do nothing, because executions are submitted from outside."""
