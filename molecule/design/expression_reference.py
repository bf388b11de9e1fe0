"""Describe the functions and variables of expressions, for completion in editors."""

from typing import Any, Final

_FUNCTIONS: Final = {
    "abs(number)": "The number without its sign.",
    "add(a, b)": "The exact sum, as a decimal string.",
    "add_days(date, days, zone?)": "The date or time so many days later. An empty date gives null.",
    "add_months(date, months, zone?)": "So many months later, or the last day of a shorter month.",
    "append(list, other)": "The items of both lists.",
    "assert(condition, message)": "Fails with the message unless the condition is true.",
    "average(numbers)": "The mean of a list of numbers.",
    "base64decode(text)": "Decodes Base64 to ISO-8859-1 text.",
    "base64encode(text)": "Encodes ISO-8859-1 text as Base64.",
    "boolean(value)": "The value as true or false.",
    "cached(cache, index?, key?)": "The list of documents that cache.add stored under this key.",
    "ceil(number)": "Rounds up to an integer.",
    "clone(value)": "A copy of the value.",
    "contains(text, pattern)": "Whether the text contains a string or matches a pattern.",
    "count(list)": "The number of items. It is 0 for null.",
    "days_between(start, end, zone?)": "The number of calendar days from one date to another.",
    "decimal(value)": "A number as an exact decimal string.",
    "decodeUrl(text)": "Decodes the percent escapes of a URL.",
    "decodeUrlComponent(text)": "Decodes the percent escapes of one part of a URL.",
    "distinct(list)": "The list without duplicates.",
    "div(a, b, places)": "The quotient as a decimal string, rounded to the given places.",
    "each(object, function)": "Calls a function with each value and name of an object.",
    "encodeUrl(text)": "Percent-encodes a URL.",
    "encodeUrlComponent(text)": "Percent-encodes one part of a URL.",
    "error(message)": "Fails the document with the message.",
    "escape_html(text)": "Escapes text for HTML or XML that the expression builds.",
    "exists(value)": "Whether the value is neither null nor missing.",
    "filter(list, function)": "The items for which the function returns true.",
    "floor(number)": "Rounds down to an integer.",
    "formatBase(number, radix?)": "An integer written in another base.",
    "formatInteger(number, picture)": "An integer formatted with a picture, such as 000.",
    "formatNumber(number, picture, options?)": "A number formatted with a picture, such as 0.00.",
    "format_date(date, picture, zone?)": "A date or time formatted. An empty date gives null.",
    "format_decimal(value, picture, options?)": "An exact number formatted, such as #,##0.00.",
    "format_time(instant, picture, zone)": "An instant formatted in a time zone.",
    "fromMillis(number, picture?, offset?)": "Milliseconds since 1970 as a timestamp.",
    "instant(text, zone?, picture?)": "A date or time as a UTC timestamp.",
    "join(texts, separator?)": "A list of strings joined into one.",
    "keys(object)": "The field names of an object.",
    "length(text)": "The number of characters.",
    "list(value)": "The value as a list, even if it is one item, null or missing.",
    "local_date(instant, zone)": "The date of an instant in a time zone.",
    "lookup(object, name)": "The value of the field with this name.",
    "lowercase(text)": "The text in lower case.",
    "map(list, function)": "The results of calling a function with each item.",
    "match(text, pattern, limit?)": "The matches of a regular expression, with their groups.",
    "max(numbers)": "The largest number.",
    "merge(objects)": "One object with the fields of all; later ones win.",
    "millis()": "The execution's current time in milliseconds since 1970.",
    "min(numbers)": "The smallest number.",
    "mul(a, b)": "The exact product, as a decimal string.",
    "not(value)": "The opposite truth value.",
    "now(picture?, offset?)": "The current time, which is fixed for an execution.",
    "number(value)": "A string or boolean as a number.",
    "pad(text, width, character?)": "Pads on the right, or on the left for a negative width.",
    "parse(text)": "The value of a JSON string.",
    "parseInteger(text, picture)": "Reads an integer that is formatted with a picture.",
    "parse_date(text, pictures, options?)": "Reads a date as ISO 8601. An empty date gives null.",
    "parse_decimal(text, picture, options?)": "Reads a formatted number as a decimal string.",
    "power(base, exponent)": "The base raised to the exponent.",
    "random()": "A number from 0 to 1, which is the same when a step runs again.",
    "records(text, format, layout?)": "The records in a string, such as CSV or XML.",
    "reduce(list, function, initial?)": "Combines the items into one value, from the left.",
    "replace(text, pattern, replacement, limit?)": "Replaces a string or a regular expression.",
    "require(value, message)": "The value; fails with the message if it is null or missing.",
    "reverse(list)": "The items in reverse order.",
    "round(number, places?)": "Rounds to the nearest value, and ties to the even one.",
    "round_half_up(value, places)": "Rounds ties away from zero, as a decimal string.",
    "running_total(items, amount?, key?)": "The exact sum so far, for each item of a list.",
    "serialize(value)": "The value as a JSON string.",
    "sha256(text)": "The SHA-256 hash of a string, in hexadecimal.",
    "shuffle(list)": "The items in random order.",
    "sift(object, function)": "The fields for which the function returns true.",
    "single(list, function?)": "The only matching item; fails unless there is exactly one.",
    "sort(list, function?)": "The items in ascending order.",
    "split(text, separator, limit?)": "The parts of a string between separators.",
    "spread(object)": "A list with one object for each field.",
    "sqrt(number)": "The square root.",
    "string(value, indent?)": "The value as a string.",
    "sub(a, b)": "The exact difference, as a decimal string.",
    "substring(text, start, length?)": "Part of a string; the first character is at 0.",
    "substringAfter(text, separator)": "The text after the first separator.",
    "substringBefore(text, separator)": "The text before the first separator.",
    "sum(numbers)": "The total of a list of numbers.",
    "table(name, key, column, fallback?)": "A cell of the lookup table's row with this key.",
    "toMillis(timestamp, picture?)": "A timestamp as milliseconds since 1970.",
    "trim(text)": "Removes outer whitespace, and collapses inner whitespace to one space.",
    "type(value)": "The name of the value's type.",
    "uppercase(text)": "The text in upper case.",
    "utc_offset(instant, zone)": "A time zone's offset at an instant, such as +05:30.",
    "zip(list, other)": "Groups the items that have the same position in each list.",
}
_VARIABLES: Final = {
    "properties": ("The document's properties.", ()),
    "variables": ("The variables that all steps of the execution share.", ()),
    "trigger": ("What started the execution. The fields depend on the trigger.", ("name",)),
    "execution": ("The current execution.", ("id", "process", "version", "started")),
    "environment": ("The environment's name and values.", ("name", "values")),
    "parent": ("The document from which the current document was split.", ()),
    "error": ("The error that is being handled.", ("class", "code", "message", "step")),
    "result": ("In `verify` and `undo`, the result of the step concerned.", ()),
}


def functions() -> list[dict[str, Any]]:
    """Return the built-in functions. A parameter that ends in `?` is optional."""
    return [
        {"name": signature.partition("(")[0], "signature": f"${signature}", "summary": summary}
        for signature, summary in _FUNCTIONS.items()
    ]


def variables() -> list[dict[str, Any]]:
    """Return the variables, with the fields that each always has."""
    return [
        {"name": name, "summary": summary, "fields": fields}
        for name, (summary, fields) in _VARIABLES.items()
    ]
