"""Escape the text that `&` puts between tags, as a template does with its placeholders."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial

from molecule.expression import markup
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.library import Library
from molecule.expression.source_tree import Form, Term, chain, is_operator, walk


def escapes(
    operands: Sequence[Term], root: Term, library: Library
) -> Iterator[tuple[Term, Callable[[str], str] | None]]:
    """Yield each operand of a chain without its `$raw`, and the function that escapes it, if any.

    `root` is the expression or the custom function that has the chain.
    """
    literals = _literals(operands)
    language = markup.language_of("".join(literals))
    for at, operand in enumerate(operands):
        if language and operand.text == "$raw" and len(operand.operands) == 1:
            yield operand.operands[0], None
        elif not language or _Authorship(root, library).is_markup(operand):
            yield operand, None
        else:
            yield operand, partial(_escape, "".join(literals[:at]), language == "html")


def _literals(operands: Sequence[Term]) -> list[str]:
    return [one.text if one.form is Form.STRING else "\0" for one in operands]


def _escape(before: str, is_html: bool, text: str) -> str:  # noqa: FBT001
    if text.isalnum():
        return text
    try:
        is_read = markup.context(before, is_html=is_html) != "cdata"
        if is_read and (markup.WHOLE_TAG.search(text) or markup.ENTITY.search(text)):
            raise ValueError(
                "has tags or escapes itself; to insert it as it is, enclose it in $raw(...), and "
                "to keep it as text, in $escape_html(...)"
            )
        return markup.encode(text, before, is_html=is_html)
    except ValueError as problem:
        place = before[-30:].replace("\0", "...")
        message = f"the value that `&` puts after {place!r} {problem}"
        raise ExpressionError(message, code="markup") from None


class _Authorship:
    """Finds the values that an expression itself writes as markup, or escapes."""

    def __init__(self, root: Term, library: Library) -> None:
        self._root, self._library, self._followed = root, library, set[str]()

    def is_markup(self, term: Term) -> bool:
        """Return whether every result of a term is ready to be put between tags."""
        operands = term.operands
        match term.form, term.text:
            case Form.STRING | Form.NUMBER | Form.CONSTANT, _:
                return True
            case (Form.BLOCK | Form.LAMBDA, _) | (Form.OPERATOR, "."):
                return all(map(self.is_markup, operands[-1:]))
            case (Form.LIST, _) | (Form.OPERATOR, "??" | "?:"):
                return all(map(self.is_markup, operands))
            case Form.OPERATOR, "?":
                return all(map(self.is_markup, operands[1:]))
            case Form.OPERATOR, "&":
                parts = chain(term, "&")
                is_escaped = markup.language_of("".join(_literals(parts)))
                return bool(is_escaped) or all(map(self.is_markup, parts))
            case Form.CALL, "$escape_html":
                return True
            case Form.CALL, "$join":
                # A list of words has a separator.
                return len(operands) == 1 or all(map(self.is_markup, operands))
            case Form.CALL, "$map":
                return all(map(self.is_markup, operands[-1:]))
            case Form.CALL, "$replace":
                is_by_hand = any(map(markup.ENTITY.search, _literals(operands[-1:])))
                return is_by_hand or all(map(self.is_markup, operands[::2]))
            case Form.CALL | Form.VARIABLE, name:
                return self._is_defined_as_markup(name)
        return False

    def _is_defined_as_markup(self, name: str) -> bool:
        if name in self._followed:
            return True  # A recursive call adds no other result.
        self._followed.add(name)
        assignments = (one.operands for one in walk(self._root) if is_operator(one, ":="))
        if values := [value for variable, value in assignments if variable.text == name]:
            return all(map(self.is_markup, values))
        function = self._library.functions.get(name[1:])
        if function is None or not function.source:
            return False
        outer, self._root = self._root, self._library.tree_of(function)
        is_markup, self._root = self.is_markup(self._root), outer
        return is_markup
