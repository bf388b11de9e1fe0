"""Write the custom functions that maps call, each on its first use."""

from typing import Final

from molecule.boomi.translation import Translation

_SOURCES: Final = {
    "column": """\
/* A column of a row. Databases differ in the case of column names. */
function($row, $name) { $name in $keys($row) ? $lookup($row, $name) : (
  $key := $filter($keys($row), function($other) { $lowercase($other) = $lowercase($name) });
  $count($key) = 1 ? $lookup($row, $key[0]) : $error("the row needs one column named " & $name)
)}
""",
    "keep_right": """\
/* The last characters of a text. */
function($text, $size) { $substring($text, $max([0, $length($text) - $size])) }
""",
    "split_part": """\
/* One part of a split text. A split with more parts than outputs is an error. */
function($parts, $index, $outputs) {
  $count($parts) > $outputs
    ? $error("the split has " & $count($parts) & " parts, but only " & $outputs & " outputs")
    : $parts[$index]
}
""",
    "text_chunks": """\
/* A text in pieces of one size. The last piece may be shorter. */
function($text, $size) {
  [$map([1..$ceil($length($text) / $size)], function($n) {
    $substring($text, ($n - 1) * $size, $size)
  })]
}
""",
}


def define(translation: Translation, name: str, source: str) -> str:
    """Write a function and return its variable, which is numbered if the name is taken."""
    function, number = name, 1
    while translation.files.setdefault(f"functions/{function}.jsonata", source) != source:
        number += 1
        function = f"{name}_{number}"
    return f"${function}"


def call(translation: Translation, name: str, *arguments: str | int) -> str:
    """Return a call of one of this module's functions."""
    return f"{define(translation, name, _SOURCES[name])}({', '.join(map(str, arguments))})"
