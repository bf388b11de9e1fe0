"""The `foreach` step: run the same steps for each document or batch of documents."""

from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import PASSES
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.model.errors import InvalidConfig

_SIZE_MAX: Final = 10_000
_AT_ONCE_MAX: Final = 1_000


@step(
    "foreach",
    Spec(
        title="For each",
        icon="repeat",
        search_terms=("loop", "iterate", "batch"),
        summary=(
            "Run `steps` for each document or batch. A failed iteration does not stop the others."
        ),
        fields={
            "size": Field.integer(
                "Number of documents per iteration.", default=1, minimum=1, maximum=_SIZE_MAX
            ),
            "concurrency": Field.integer(
                "Maximum number of iterations that run concurrently.",
                default=1,
                minimum=1,
                maximum=_AT_ONCE_MAX,
            ),
            "ordered": Field.boolean(
                "Output results in input order. If false, output results in the order in "
                "which iterations finish.",
                default=True,
            ),
            "pass_output": Field.boolean(
                "Pass the output of the iterations to the next step. Set to false to "
                "discard that output and save memory.",
                default=True,
            ),
            "batch": Field.choice(
                "With `auto`, independent iterations run together, with the same results. Use "
                "`never` if an API that the loop reads depends on the rows that the loop writes. "
                "Also use it if a `catch` must run before the next document starts.",
                ("auto", "never"),
                default="auto",
            ).added_in("0.9.0"),
            "spread": Field.boolean(
                "Distribute iterations across nodes, `concurrency` at a time. The parent "
                "execution waits without holding a worker slot. Choose `size` so that an "
                "iteration takes at least a second."
            ),
        },
        paths=("steps",),
        required_paths=("steps",),
        per="block:each",
        example=Example(
            config="{type: foreach, steps: [{id: line, type: map, to: {n: qty * 2}}]}",
        ),
    ),
)
class Foreach(CoreCapabilities, standard=True):
    """Holds the settings of a `foreach`. The engine runs and checkpoints each iteration."""

    data_flow = PASSES
    is_quick = True
    keeps_values = True

    def __init__(self, config: Config) -> None:
        self.size = config.integer("size")
        self.at_once = config.integer("concurrency")
        self.passes_output = config.boolean("pass_output")
        self.ordered = config.boolean("ordered")
        self.may_batch = config.text("batch") == "auto"
        self.spread = config.boolean("spread")
        if self.spread and self.at_once == 1:
            raise InvalidConfig(
                "spread: requires concurrent iterations; set concurrency to 2 or more"
            )
