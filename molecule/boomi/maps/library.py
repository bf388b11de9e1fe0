"""The custom functions for a map's loops, totals and formats, each written on its first use."""

from typing import Final

from molecule.boomi import function_files
from molecule.boomi.translation import Translation

_SOURCES: Final = {
    "non_empty": """\
/* An object or list, which is left out if it is empty. */
function($value) { $value != {} and $value != [] ? $value }
""",
    "if_filled": """\
/* An element, which is left out if it has no values besides so many qualifiers. */
function($element, $qualifiers) {
  $count($element.**[$type($) in ["string", "number", "boolean"] and $ != ""]) > $qualifiers
    ? $element
}
""",
    "items_of": """\
/* The items of a repeating element. */
function($value) { $list($value) }
""",
    "or_blank": """\
/* A list, or one blank item, so that the fields from outside an empty list are still mapped. */
function($items) { $count($items) > 0 ? $items : [null] }
""",
    "flat_map": """\
/* The results for all items, in one list. */
function($items, $build) {
  $map($items, function($item, $at) { {"results": $build($item, $at)} }).results
}
""",
    "as_group": """\
/* A list as one group, whose members keep their positions in the list. */
function($items) { [$map($items, function($item, $at) { {"item": $item, "at": $at} })] }
""",
    "each_member": """\
/* A result for each member of a group. */
function($group, $build) { $group.$build(item, at) }
""",
    "each_group": """\
/* A result for each distinct key, built from the first member with that key and all of them. */
function($group, $key, $build) {(
  $keyed := $group.{"key": $string($key(item, at)), "member": $};
  $groups := $keyed{key: member};
  $map($distinct($keyed.key), function($name) {(
    $members := $list($lookup($groups, $name));
    $build($members[0].item, $members[0].at, $members)
  )})
)}
""",
    "totals_by_key": """\
/* The sum of the amounts for each key. */
function($entries) {
  $count($entries) > 0 ? $entries{key: $running_total(amount)[-1]}
}
""",
    "totals_by_index": """\
/* The running totals as an object, because `$list[$index]` would visit every item. */
function($amounts) {
  $merge([$map($running_total($amounts), function($total, $at) { {$string($at): $total} })])
}
""",
    "totals_by_position": """\
/* The running total at each position. It restarts when the key changes. */
function($entries) {(
  $totals := $running_total($entries, function($e) { $e.amount }, function($e) { $e.key });
  $merge([$map($zip([$entries.at], $totals), function($pair) { {$pair[0]: $pair[1]} })])
)}
""",
    "convert_date": """\
/* A date in another format, in UTC. */
function($value, $from, $to) {
  $as_text($value) != "" ? $format_time($instant($as_text($value), "UTC", $from), $to, "UTC")
}
""",
    "convert_date_with_millis": """\
/* A date in another format. As in Java, the digits after the point count milliseconds. */
function($value, $from, $to) {
  $as_text($value) != "" ? (
    $seconds := $toMillis($instant($substringBefore($value, "."), "UTC", $from));
    $fromMillis($seconds + $substringAfter($value, "."), $to)
  )
}
""",
    "with_prefix": """\
/* A text after a prefix, unless the text is empty. */
function($prefix, $value) { $as_text($value) != "" ? $prefix & $value }
""",
    "with_century": """\
/* A date whose two-digit year at a position is completed, to at most 20 years from now. */
function($value, $at) {
  $as_text($value) != "" ? (
    $text := $as_text($value);
    $latest := $number($substring($now(), 0, 4)) + 20;
    $year := $latest - ($latest - $number("1" & $substring($text, $at, 2))) % 100;
    $substring($text, 0, $at) & $year & $substring($text, $at + 2)
  )
}
""",
    "number_from": """\
/* The number in a formatted text. */
function($value, $picture) {
  $as_text($value) != "" ? $parse_decimal($trim($as_text($value)), $picture)
}
""",
    "number_as": """\
/* A number as formatted text. */
function($value, $picture) { $as_text($value) != "" ? $format_decimal($value, $picture) }
""",
    "scaled": """\
/* A number times a factor, for implied decimals. */
function($value, $factor) { $as_text($value) != "" ? $mul($value, $factor) }
""",
}


def call(translation: Translation, name: str, *arguments: str | int) -> str:
    """Return a call of one of this module's functions."""
    function = function_files.define(translation, name, _SOURCES[name])
    return f"{function}({', '.join(map(str, arguments))})"
