"""Pass on the secrets that targets have quoted, with the data that contains them.

The next owner needs the list to redact its reports. A secret is listed only where the data has it
anyway, so that a step which discards a response also keeps its secret off the disk.
"""

from collections.abc import Mapping
from typing import Any

from molecule.engine.state.run_state import Run
from molecule.model.encoding import quoted_secrets
from molecule.model.encoding.secret_matcher import SecretMatcher, is_word


def update(run: Run, new_data: list[bytes]) -> list[list[str]]:
    """Return the secrets to list with encoded data, of which `new_data` is not yet stored."""
    for text, name in run.quoted.items():
        if text in run.stored_quotes:
            continue
        # Encoding hides the boundaries of a word, and compression the content of a batch.
        is_hidden = is_word(text) or run.load is not None
        if is_hidden or SecretMatcher.of_quotes([(text, name)]).quotes(new_data):
            run.stored_quotes[text] = name
    return [[text, name] for text, name in run.stored_quotes.items()]


def add(run: Run, tree: Mapping[str, Any]) -> None:
    """Take over the secrets that a position, or the header of a part's input or result, lists."""
    listed = dict(tree.get(quoted_secrets.FIELD, ()))
    run.quoted |= listed
    run.stored_quotes |= listed
