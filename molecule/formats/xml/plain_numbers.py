"""Make an XSLT 1.0 stylesheet write its numbers without an exponent, as that version requires.

Saxon converts numbers by the rules of later versions, so that 1250001.5 becomes `1.2500015E6`. Each
expression whose value becomes a string is therefore passed through a function that expands those.
"""

import re
from functools import lru_cache
from typing import Any, Final

_XSL: Final = "http://www.w3.org/1999/XSL/Transform"
_OWN: Final = "urn:molecule:xslt"
_PLAIN: Final = f"Q{{{_OWN}}}plain"
_FUNCTION: Final = f"""<function xmlns="{_XSL}" xmlns:xs="http://www.w3.org/2001/XMLSchema" \
version="3.0" name="{_PLAIN}"><param name="items"/><sequence select="$items ! (\
if (. instance of xs:double and contains(string(.), 'E')) then (\
let $power := xs:integer(substring-after(string(.), 'E')), \
$zeros := string-join((2 to abs($power)) ! '0'), \
$factor := if ($power lt 0) then '0.' || $zeros || '1' else '10' || $zeros \
return string(xs:decimal(substring-before(string(.), 'E')) * xs:decimal($factor))\
) else .)"/></function>"""
_WRITES_SELECTION: Final = frozenset({"value-of", "copy-of"})
_TAKES_STRINGS: Final = frozenset({
    "concat", "contains", "normalize-space", "starts-with", "string", "string-length",
    "substring-after", "substring-before", "translate",
})  # fmt: skip
_LITERAL: Final = r"""'[^']*'|"[^"]*\""""
_TOKEN: Final = re.compile(rf"{_LITERAL}|[\w.:$-]+\s*\(|[\w.:$-]+|.", re.DOTALL)
_PLACEHOLDER: Final = re.compile(rf"""\{{\{{|\{{((?:{_LITERAL}|[^'"{{}}])+)\}}""")


@lru_cache(maxsize=32)
def with_plain_numbers(xslt: str) -> str | None:
    """Return the adapted stylesheet, or None if it is not a stylesheet of version 1.0.

    The result may be invalid if the expressions use the syntax of a later version.
    """
    from lxml import etree  # type: ignore[import-untyped]  # it ships no type stubs

    parser = etree.XMLParser(encoding="utf-8", resolve_entities="internal", no_network=True)
    try:
        root = etree.fromstring(xslt.encode(), parser)
    except etree.XMLSyntaxError:
        return None  # Saxon reports the error.
    if root.get(f"{{{_XSL}}}version") == "1.0":  # The short form has no place for a function.
        result, root = root, etree.Element(f"{{{_XSL}}}stylesheet", version="1.0")
        etree.SubElement(root, f"{{{_XSL}}}template", match="/").append(result)
    if root.get("version") != "1.0" or etree.QName(root).namespace != _XSL:
        return None
    # The other top-level elements are the stylesheet's own data.
    for declaration in root.iterchildren(f"{{{_XSL}}}*"):
        for element in declaration.iter("{*}*"):
            _adapt(element)
    root.append(etree.fromstring(_FUNCTION))
    adapted: str = etree.tostring(root, encoding="unicode")
    return "\n" * ((root.sourceline or 1) - 1) + adapted


def _adapt(element: Any) -> None:
    instruction = element.tag.removeprefix(f"{{{_XSL}}}")
    for name, value in element.items():
        if instruction == element.tag:
            element.set(name, _PLACEHOLDER.sub(_adapt_placeholder, value))
        elif name == "select" and instruction in _WRITES_SELECTION:
            element.set(name, _plain(_adapt_calls(value)))
        elif name in ("select", "test"):
            element.set(name, _adapt_calls(value))


def _adapt_placeholder(match: re.Match[str]) -> str:
    return f"{{{_plain(_adapt_calls(match[1]))}}}" if match[1] else match[0]


def _plain(expression: str) -> str:
    return f"{_PLAIN}(({expression}))" if expression.strip() else expression


def _adapt_calls(expression: str) -> str:
    """Convert the arguments that XPath 1.0's functions take as strings."""
    # Each open bracket has its function's name and its arguments so far.
    brackets: list[tuple[str, list[str]]] = [("", [""])]
    for part in _TOKEN.findall(expression):
        opening, arguments = brackets[-1]
        if part.endswith(("(", "[")):
            brackets.append((part, [""]))
        elif part == "," and opening:
            arguments.append("")
        elif part in (")", "]") and opening:
            brackets.pop()
            function = opening.removesuffix("(").strip()
            count = len(arguments) if function in _TAKES_STRINGS else int(function == "substring")
            arguments[:count] = map(_plain, arguments[:count])
            brackets[-1][1][-1] += f"{opening}{','.join(arguments)}{part}"
        else:
            arguments[-1] += part
    return brackets[0][1][0] if len(brackets) == 1 else expression
