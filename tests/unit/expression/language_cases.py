"""Generate expressions over all of JSONata, on which Molecule's own rules have no effect.

No value is null, text never spells a number, quotients are exact in binary, fields are in
alphabetical order, and the operands of an equality have a default.
"""

import re
from random import Random
from typing import Any

WORDS = ["", "a", "b", "ab", "a b", " b  a ", "a,b,c", "Köln", "abab", "B"]
NUMBERS = [0, 1, 1, 2, 2, 3, 7, -1, -4, 0.5, 2.5, -1.25]
_HOLE = re.compile(r"<([a-z]+)>")

# `N` is replaced by a number that makes the names of each form's variables unique.
LEAVES = {
    "num": ["n", "n", "$$.n", "o.n", "0", "1", "2", "-1", "1.5", "gone"],
    "text": ["s", "s", "$$.s", "o.s", '"a"', "'b'", '""', '"a,b"', "gone"],
    "flag": ["f", "$$.f", "true", "false"],
    "nums": ["ns", "$$.ns", "rows.n", "rows.ns", "rows.rows.n", "([])", "[2, 1]", "gone"],
    "texts": ["ts", "$$.ts", "rows.s", "rows.ts", "['b', 'a']"],
    "row": ["o", "$$.o", "$$", "rows[0]", "$$.rows[-1]"],
    "rows": ["rows", "rows", "$$.rows", "rows.rows", "$$.rows.rows", "rows.o"],
    "object": ["o", "{}", "$$.o"],
    "list": ["grid", "$$.grid", "rows.grid", "([])", "[[1], [2, 3]]"],
    "index": ["0", "0", "1", "-1", "2", "-2", "0.5"],
    "field": ["n", "s", "ns", "o", "rows", "grid", "gone"],
    "regex": ["/a/", "/b+/i", "/(a)(b)/", "/[, ]/", "/^a|b$/", r"/\w+/", r"/\s+/", "/(.)b/"],
}
FORMS = {
    "num": [
        "<num> + <num>", "<num> - <num>", "<num> * <num>", "<num> / 4", "<num> % 3", "-<num>",
        "$abs(<num>)", "$floor(<num>)", "$ceil(<num>)", "$round(<num>)", "$power(<num>, 2)",
        "$sum(<nums>)", "$max(<nums>)", "$min(<nums>)", "$count(<any>)", "$length(<text>)",
        "$average([<num> ?? 0, 1])", "$number($string(<num>))", "<nums>[<index>]", "<row>.n",
        "<nums>[$count(<texts>) / 3]", "<row>.(<num>)", "$lookup(<row>, 'n')",
        "$reduce(<nums>, function($a, $b) { $a + $b })", "<num> ~> $abs ~> $floor",
        "$reduce(<nums>, function($a, $b, $i) { $a * 2 - $b + $i }, 1)",
        "($xN := <num>; $yN := ($xN := 5; $xN + 1); $xN + $yN)",
        "($fN := function($a) { function($b) { $a - $b } }; $fN(<num>)(<num>))",
        "($fN := function($k, $t) { $k <= 0 ? $t : $fN($k - 1, $t + $k) }; $fN(3, <num>))",
        "($fN := function($a, $b) { $a - $b }; $fN(?, <num>)(<num>))",
        "($xN := 1; $fN := function() { $xN }; $xN := <num>; $fN())",
        "function($a)<n:n> { $a * 2 }(<num>)", "($abs ~> $ceil)(<num>)",
    ],
    "text": [
        "<text> & <text>", "'n' & <num>", "<text> & <flag>", "$uppercase(<text>)", "$trim(<text>)",
        "$lowercase(<text>)", "$substring(<text>, <index>)", "$substring(<text>, <index>, 2)",
        "$substringBefore(<text>, ',')", "$substringAfter(<text>, 'a')", "$pad(<text>, -5, 'xy')",
        "$pad(<text>, 4)", "$join(<texts>)", "$join(<texts>, '-')", "$replace(<text>, 'a', 'cc')",
        "$replace(<text>, <regex>, '<$0|$1>')", "$replace(<text>, <regex>, 'x', 1)",
        "$replace(<text>, <regex>, function($m) { $uppercase($m.match) })", "$type(<any>)",
        "'n' & $string(<nums>)", "'n' & <list>", "<texts>[<index>]", "<row>.s", "<row>.(<text>)",
        "<text> ~> $trim() ~> $uppercase", "<row>.s.$uppercase()", "$encodeUrlComponent(<text>)",
        "$base64decode($base64encode(<text>))", "'n' & $formatBase($floor(<num>), 2)",
    ],
    "flag": [
        "(<num> ?? 0) = (<num> ?? 1)", "(<text> ?? '') != (<text> ?? 'a')", "<flag> and <any>",
        "<any> or <flag>", "(<num> ?? 0) < (<num> ?? 0)", "(<text> ?? '') >= (<text> ?? '')",
        "(<any> ?? 1) = (<any> ?? 1)", "(<num> ?? 1) in <nums>", "(<text> ?? 'a') in <texts>",
        "$exists(<any>)", "$not(<any> ?? 0)", "$boolean(<any> ?? 0)",
        "$contains(<text> ?? '', <regex>)", "$contains(<text> ?? '', 'b')",
    ],
    "nums": [
        "[<num>, <nums>]", "[0..$count(<any>)]", "<nums>[$ > 1]", "<nums>.($ * 2)", "<rows>.n",
        "<rows>.ns", "<rows>.ns[<index>]", "<rows>.(<num>)", "<rows>.(<nums>)", "<rows>.n[]",
        "<nums>^(>$)", "$sort(<nums>)", "$reverse(<nums>)", "$distinct(<nums>)", "<nums>[[0, 2]]",
        "$append(<nums>, <nums>)", "$map(<nums>, function($v, $i) { $v + $i })", "[<row>.**.n]",
        "$filter(<nums>, function($v) { $v > 0 })", "<rows>#$iN.($iN + n)", "[rows.rows.%.n]",
        "[<rows>.rows.(n + %.n)]", "rows@$aN.rows@$bN[$aN.n < $bN.n].($bN.n - $aN.n)",
        "<rows>[<flag>]#$iN.$iN", "<rows>^(n)#$iN[$iN < 2].n", "[rows.rows[n > %.n].n]",
        "$match(<text>, <regex>).index", "$map(<texts>, $length)", "rows#$iN.ns#$jN.($iN * $jN)",
    ],
    "texts": [
        "[<text>, <texts>]", "$split(<text>, ',')", "$split(<text>, <regex>)", "<rows>.s",
        "$split(<text>, '', 2)", "$keys(<row>)", "<texts>.$uppercase()", "$sort(<texts>)",
        "$match(<text>, <regex>).match", "$match(<text>, <regex>, 1).groups", "<rows>.(<text>)",
        "$each(<row>, function($v, $k) { $k & $type($v) })", "<texts>[$ != 'a']",
    ],
    "row": ["<rows>[<index>]", "<row>.o", "$clone(<row>)", "<row> ~> |rows|{'n': n + 1}|"],
    "rows": [
        "<rows>[<flag>]", "<rows>[n > 0]", "<rows>[<index>]", "<rows>[<flag>][<index>]",
        "<rows>.rows", "<rows>.rows[<index>]", "<rows>^(n)", "<rows>^(>s, n)", "<rows>.o[]",
        "<row>.rows[n = 1][]", "<rows>[<any>]", "[<row>, <rows>]", "<row>.rows", "[rows.rows.%]",
        "$sort(<rows>, function($a, $b) { $a.n > $b.n })", "<rows> ~> |$|{'s': s & 'x'}, 'ts'|",
    ],
    "object": [
        "{'a': <any>, 'b': <any>}", "<rows>{s: <any>}", "<rows>{s: $sum(n), 'all': $count($)}",
        "{<text>: <any>}", "$merge([<object>, <object>])", "<rows>#$iN{s: $iN}", "<row>",
        "$sift(<row>, function($v, $k) { $k > 'o' })", "<row> ~> |$|<object>, ['n', 'o']|",
        "<row>.{'a': <any>}", "rows@$aN.ts{$: $aN.n}",
    ],
    "list": [
        "[<any>, <any>]", "[[<any>], <any>]", "<rows>.[n, s]", "<rows>.{'a': <any>}", "<row>.*",
        "<rows>.<field>", "<rows>.<field>[<index>]", "<rows>.<field>[]", "<list>[<index>]",
        "<rows>.(<any>)", "$zip(<nums> ?? [], <texts> ?? [])", "$spread(<row>)", "<row>.**",
        "$append(<any>, <any>)", "$map(<rows>, function($r) { $r.<field> })", "<list>.$",
        "$lookup(<rows>, 'ns')", "<rows>.[<any>]", "<rows>.[n, ns].$sum($)",
        "<list>[<index>][<index>]",
    ],
}  # fmt: skip
GENERAL_FORMS = [
    "<flag> ? <same> : <same>", "<any> ? <same>", "<same> ?? <same>", "<same> ?: <same>",
    "($vN := <same>; $vN)", "function($v) { $v }(<same>)", "<any>; /* ignored */ <same>",
]  # fmt: skip


def a_row(random: Random, depth: int = 2) -> dict[str, Any]:
    def some(choices: list[Any]) -> list[Any]:
        return random.choices(choices, k=random.randrange(4))

    row = {
        "f": random.random() < 0.5,
        "grid": [some(NUMBERS) for _ in range(random.randrange(3))],
        "n": random.choice(NUMBERS),
        "ns": some(NUMBERS),
        "s": random.choice(WORDS),
        "ts": some(WORDS),
    }
    if depth:
        row["o"] = a_row(random, 0)
        row["rows"] = [a_row(random, depth - 1) for _ in range(random.randrange(depth - 1, 4))]
    return dict(sorted(row.items()))


def a_source(random: Random, depth: int, kind: str = "any") -> str:
    kind = random.choice(list(FORMS)) if kind == "any" else kind
    if kind not in FORMS or not depth or random.random() < 0.15:
        return random.choice(LEAVES[kind])
    form = random.choice(FORMS[kind] if random.random() < 0.85 else GENERAL_FORMS)
    form = re.sub(r"(\$[a-z])N", rf"\g<1>{depth}", form)

    def operand(hole: re.Match[str]) -> str:
        source = a_source(random, depth - 1, kind if hole[1] == "same" else hole[1])
        is_step = re.match(r"[.\[^#{]", form[hole.end() :])
        return f"({source})" if is_step and not re.match(r"[$a-z(\[]", source) else source

    source = _HOLE.sub(operand, form)
    is_path = form.startswith(("<rows>", "<row>.", "rows.")) and not re.search(r"~>|\{s", form)
    return source if is_path and random.random() < 0.5 else f"({source})"
