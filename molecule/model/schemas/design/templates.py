"""Define the models of the order-to-cash template."""

from datetime import date

from pydantic import Field

from molecule.model.schemas.base_models import ClosedModel, Shape
from molecule.model.schemas.design.applications import ApplicationQuestion


class TemplateColumn(Shape):
    """An application's column of a lookup table."""

    description: str
    example: str
    listing: str | None = Field(
        description="The text of a process `list`, whose step `read` reads the application. Each "
        "result has a `value` for the column, and may have a `label` and a `percent`."
    )


class TemplatePart(Shape):
    """An application that the template supports."""

    name: str = Field(description="The name of its profile and of its connection.")
    note: str = Field(description="What the template requires of the application.")
    values: list[ApplicationQuestion]
    tables: dict[str, TemplateColumn]


class TemplateChoices(Shape):
    """The applications for each role."""

    shop: list[TemplatePart]
    erp: list[TemplatePart]
    processes: list[str] = Field(description="The processes to deploy. They call the others.")


class TemplateBody(ClosedModel):
    """The choices from which the template's files are rendered."""

    shop: str = Field(max_length=128)
    erp: str = Field(max_length=128)
    environment: str = Field(min_length=1, max_length=128)
    first_day: date = Field(description="Orders from before this day in UTC stay in the shop.")
    values: dict[str, str] = Field({}, description="The answers to the applications' `values`.")
    rows: dict[str, list[tuple[str, str]]] = Field(
        {}, description="For each table, pairs of the shop's value and the ERP's."
    )
    owner: str = Field("", max_length=256, description="The owner of the processes.")


class RenderedTemplate(Shape):
    """The processes, functions and tables, and the environment's file."""

    files: dict[str, str]
