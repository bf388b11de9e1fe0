"""Mistakes that beginners make, each with a part of its advice and with its correction.

A source is the public page that shows the mistake, or the syntax of another tool that leads to it.
The processes are our own.
"""

from typing import NamedTuple

N8N = "https://www.rotecodefraktion.de/en/blog/n8n-04-nodes-expressions/"
N8N_JAVASCRIPT = "https://github.com/n8n-io/n8n/issues/12237"
BOOMI = "https://community.boomi.com/docs/DOC-1285"
STEP_FUNCTIONS = "https://github.com/localstack/localstack/pull/11906"
JSON_PATH = "https://docs.aws.amazon.com/step-functions/latest/dg/amazon-states-language-paths.html"
OPERATORS = "https://docs.anyreach.ai/workflows/expressions/jsonata-cookbook"
NO_MATCH = "https://support.fuuz.com/portal/en/kb/articles/jsonata-tutorial"
MISSING = "https://github.com/jsonata-js/jsonata/issues/476"
LENGTH = "https://github.com/SoftCreatR/JSONPath/issues/68"
PICTURES = "https://github.com/jsonata-js/jsonata/issues/656"
MINUTES = "https://github.com/Unitech/pm2/pull/540"
QUOTED_PARAMETER = "https://github.com/rusqlite/rusqlite/issues/875"
POSITIONAL = "https://github.com/TryGhost/node-sqlite3/issues/480"
HABIT = "model-labelled: a habit from YAML, SQL, JavaScript, Python or another integration tool"

ORDERS = [
    {
        "id": 1, "shop_no": "S1", "status": "paid", "name": "Ada", "Order Date": "31.01.2026",
        "ship-to": "Bonn", "qty": "9", "total": 12.5, "active": "false", "note": None,
        "created": 1767225600, "tags": ["vip", "new"], "customer": {"email": "a@example.com"},
        "lines": [{"sku": "A", "price": 2}, {"sku": "B", "price": 3}], "coupon": "X",
        "at": "2026-01-31T10:00:00Z", "day": "2026-01-31", "fee": 0.1, "parts": [], "@ref": "r",
    },
    {
        "id": 2, "shop_no": "S2", "status": "open", "name": "Bo", "Order Date": "01.02.2026",
        "ship-to": "Köln", "qty": "10", "total": 7, "active": "true", "note": "call",
        "vip": "Y",
        "created": 1767312000, "tags": ["vip"], "customer": {"email": "b@example.com"},
        "lines": [{"sku": "A", "price": 2}], "at": "2026-02-01T10:00:00Z", "day": "2026-02-01",
        "parts": [], "@ref": "r",
    },
]  # fmt: skip
TRIGGER = {"query": {"limit": "5"}, "headers": {"x-shop": "S1"}, "path": {}}
ANSWERS = {
    "get": {"status": 200, "body": {"data": {"tier": "gold"}, "items": [{"n": 1}, {"n": 2}]}},
    "post": {"status": 200},
    "query": [[{"n": 1}], [{"n": 1}]],
}


class Mistake(NamedTuple):
    """`steps` has one `@@`, which stands for `wrong` or for `right`."""

    source: str
    steps: str
    wrong: str
    right: str
    advice: str


POST = "- id: post\n  type: http.request\n  connection: desk\n  method: PUT\n  "
BODY = POST + "path: /orders\n  body: @@"
PATH = POST + "path: @@"
IF = "- id: f\n  type: filter\n  if: >-\n    @@"
VALUE = "- id: m\n  type: map\n  to:\n    result: >-\n      @@"
TO = "- id: m\n  type: map\n  to:\n    @@"
SQL = (
    "- id: query\n  type: sql.query\n  connection: store\n  statement: @@\n  parameters: {n: name}"
)
LOG = "- id: l\n  type: log\n  message: @@"
GET = "- {id: get, type: http.request, connection: desk, path: /tier%s}\n"
INTO = GET % ", output: {into: found}"
SORT = "- {id: s, type: sort, by: [@@]}"

MISTAKES = {
    # Placeholders of other tools
    "n8n braces": Mistake(
        N8N, BODY, '{no: "{{ $json.shop_no }}"}', '{no: "${shop_no}"}', "${shop_no}"
    ),
    "n8n braces in a path": Mistake(N8N, PATH, '"/orders/{{id}}"', '"/orders/${id}"', "${id}"),
    "n8n braces without quotes": Mistake(N8N, BODY, "{{ id }}", '"${id}"', "${"),
    "n8n braces in a condition": Mistake(
        N8N, IF, "{{ $json.total > 9 }}", "total > 9", "without {{"
    ),
    "n8n variable as text": Mistake(
        N8N, BODY, "{no: $json.shop_no}", '{no: "${shop_no}"}', "${shop_no}"
    ),
    "n8n variable": Mistake(N8N, VALUE, "$json.name", "name", "by its name"),
    "n8n node reference": Mistake(N8N, VALUE, '$("Webhook").item.json.name', "name", "into"),
    "n8n webhook body": Mistake(N8N, VALUE, "body.name", "name", "`name`"),
    "n8n Set node": Mistake(
        N8N,
        "- {id: s, type: set, set: {vat: '19'}}\n" + VALUE,
        "vat",
        "$properties.vat",
        "$properties.vat",
    ),
    "Boomi parameter": Mistake(BOOMI, LOG, '"Order {1} arrived"', '"Order ${id} arrived"', "${"),
    "Step Functions braces": Mistake(
        STEP_FUNCTIONS, BODY, '{no: "{% $states.input.id %}"}', '{no: "${id}"}', "${id}"
    ),
    "Step Functions path": Mistake(
        JSON_PATH, BODY, '{no: "$.shop_no"}', '{no: "${shop_no}"}', "${shop_no}"
    ),
    "Node-RED message": Mistake(HABIT, VALUE, "msg.payload.name", "name", "`name`"),
    "Mule brackets": Mistake(HABIT, BODY, '{no: "#[payload.id]"}', '{no: "${id}"}', "${id}"),
    "OpenAPI path": Mistake(HABIT, PATH, '"/orders/{id}"', '"/orders/${id}"', "${id}"),
    "Express path": Mistake(HABIT, PATH, "/orders/:id", '"/orders/${id}"', "${id}"),
    "shell variable": Mistake(HABIT, LOG, "Hello $name", '"Hello ${name}"', "${name}"),
    "Python format": Mistake(HABIT, LOG, '"Hello {name}"', '"Hello ${name}"', "${name}"),
    # Text and expressions confused
    "field as a literal": Mistake(HABIT, BODY, "{no: shop_no}", '{no: "${shop_no}"}', "${shop_no}"),
    "nested field as a literal": Mistake(
        HABIT, BODY, "{to: customer.email}", '{to: "${customer.email}"}', "${customer.email}"
    ),
    "function as a literal": Mistake(
        HABIT, BODY, "{n: $uppercase(name)}", '{n: "${$uppercase(name)}"}', "${$uppercase(name)}"
    ),
    "calculation outside the braces": Mistake(
        HABIT, BODY, '{n: "${total} * 2"}', '{n: "${total * 2}"}', "${total * 2}"
    ),
    "field outside the braces": Mistake(
        HABIT, BODY, '{n: "${customer}.email"}', '{n: "${customer.email}"}', "inside the braces"
    ),
    "template in an expression": Mistake(HABIT, VALUE, "${name}", "name", "without ${"),
    "template in a string": Mistake(HABIT, VALUE, '"Hello ${name}"', '"Hello " & name', "&"),
    "string without quotes": Mistake(
        HABIT, TO, "state: shipped", "state: '\"shipped\"'", '"shipped"'
    ),
    "string with only YAML's quotes": Mistake(
        HABIT, TO, 'currency: "EUR"', "currency: '\"EUR\"'", '"EUR"'
    ),
    "words without quotes": Mistake(
        HABIT, TO, "text: Thank you", "text: '\"Thank you\"'", "quotes"
    ),
    "date without quotes": Mistake(
        HABIT, TO, "due: 2026-12-31", "due: '\"2026-12-31\"'", '"2026-12-31"'
    ),
    "compared string without quotes": Mistake(
        OPERATORS, IF, "status = paid", 'status = "paid"', '"paid"'
    ),
    "compared field in quotes": Mistake(
        HABIT, IF, '"status" = "paid"', 'status = "paid"', "backticks"
    ),
    "key in quotes": Mistake(
        HABIT, "- {id: d, type: distinct, key: @@}", "'\"id\"'", "id", "same for every"
    ),
    "object key without quotes": Mistake(
        N8N_JAVASCRIPT, VALUE, "{name: name}", '{"name": name}', '"name"'
    ),
    # Operators and functions of other languages
    "==": Mistake(OPERATORS, IF, 'status == "paid"', 'status = "paid"', "write ="),
    "&&": Mistake(N8N_JAVASCRIPT, IF, "id > 1 && total > 1", "id > 1 and total > 1", "write and"),
    "||": Mistake(N8N_JAVASCRIPT, IF, "id > 1 || total > 1", "id > 1 or total > 1", "write or"),
    "<>": Mistake(HABIT, IF, 'status <> "paid"', 'status != "paid"', "write !="),
    "AND": Mistake(HABIT, IF, "id > 1 AND total > 1", "id > 1 and total > 1", "lower case"),
    "not": Mistake(OPERATORS, IF, 'not (status = "paid")', '$not(status = "paid")', "$not"),
    "is null": Mistake(HABIT, IF, "note is null", "note = null", "= null"),
    "True": Mistake(HABIT, IF, "(id > 1) = True", "(id > 1) = true", "true"),
    "undefined": Mistake(MISSING, IF, "coupon != undefined", "$exists(coupon)", "$exists"),
    "+ on a string": Mistake(OPERATORS, VALUE, '"Hello " + name', '"Hello " & name', "&"),
    "& for and": Mistake(
        HABIT, IF, 'status = "paid" & id = 1', 'status = "paid" and id = 1', "and"
    ),
    "or with a bare value": Mistake(
        HABIT, IF, 'status = "new" or "paid"', 'status in ["new", "paid"]', " in ["
    ),
    "!= joined by or": Mistake(
        HABIT,
        IF,
        'status != "open" or status != "new"',
        'status != "open" and status != "new"',
        "always true",
    ),
    "= joined by and": Mistake(
        HABIT,
        IF,
        'status = "open" and status = "paid"',
        'status = "open" or status = "paid"',
        "never true",
    ),
    "in with parentheses": Mistake(
        HABIT, IF, 'status in ("paid", "new")', 'status in ["paid", "new"]', "in ["
    ),
    "JavaScript method": Mistake(
        N8N_JAVASCRIPT, VALUE, "name.toUpperCase()", "$uppercase(name)", "$uppercase"
    ),
    "function without $": Mistake(HABIT, VALUE, "sum(lines.price)", "$sum(lines.price)", "$sum"),
    ".length": Mistake(LENGTH, VALUE, "lines.length", "$count(lines)", "$count"),
    "field in brackets": Mistake(
        JSON_PATH, VALUE, 'customer["email"]', "customer.email", "customer.email"
    ),
    "wildcard in a comparison": Mistake(
        HABIT, IF, 'name = "A%"', "$contains(name, /^A/)", "$contains"
    ),
    "regular expression in quotes": Mistake(
        HABIT, VALUE, '$replace(name, "[^a-z]", "")', '$replace(name, /[^a-z]/, "")', "/[^a-z]/"
    ),
    "date pattern of another tool": Mistake(
        PICTURES, VALUE, '$now("YYYY-MM-DD")', '$now("[Y0001]-[M01]-[D01]")', "[Y0001]-[M01]-[D01]"
    ),
    "minutes for the month": Mistake(
        MINUTES, VALUE, '$now("[Y0001]-[m01]-[D01]")', '$now("[Y0001]-[M01]-[D01]")', "[M01]"
    ),
    # Names of fields
    "hyphen": Mistake(OPERATORS, VALUE, "ship-to", "`ship-to`", "`ship-to`"),
    "space": Mistake(OPERATORS, VALUE, "Order Date", "`Order Date`", "backticks"),
    "wrong case": Mistake(NO_MATCH, VALUE, "Name", "name", "`name`"),
    "typo": Mistake(NO_MATCH, IF, 'stauts = "paid"', 'status = "paid"', "`status`"),
    "level left out": Mistake(NO_MATCH, VALUE, "email", "customer.email", "customer.email"),
    "level of a response left out": Mistake(
        NO_MATCH, INTO + VALUE, "found.tier", "found.data.tier", "found.data.tier"
    ),
    "step's ID as a field": Mistake(
        N8N, INTO + VALUE, "get.data.tier", "found.data.tier", "found.data.tier"
    ),
    "field that a read replaced": Mistake(
        HABIT, GET % "" + VALUE, "name", "$parent.name", "$parent.name"
    ),
    "field that a map dropped": Mistake(
        HABIT, "- {id: a, type: map, to: {id: id}}\n" + VALUE, "name", "id", "merge: true"
    ),
    "field of the same map": Mistake(
        HABIT, TO, "net: total\n    gross: net * 2", "net: total\n    gross: total * 2", "second"
    ),
    "outer field in a predicate": Mistake(
        HABIT, VALUE, "$count(lines[price > id])", "$count(lines[price > $$.id])", "$$.id"
    ),
    "header's case": Mistake(
        HABIT, VALUE, "$trigger.headers.`X-Shop`", "$trigger.headers.`x-shop`", "x-shop"
    ),
    "dotted name for nesting": Mistake(
        HABIT, TO, "buyer.name: name", "buyer: {name: name}", "buyer: {name"
    ),
    # Types and missing values
    "dates compared as text": Mistake(
        HABIT,
        IF,
        '`Order Date` > "15.01.2026"',
        '$parse_date(`Order Date`, "[D01].[M01].[Y0001]") > "2026-01-15"',
        "$parse_date",
    ),
    "string as a whole condition": Mistake(HABIT, IF, "name", 'name != ""', "compare the value"),
    # Lists
    "field that an aggregate dropped": Mistake(
        HABIT,
        "- {id: g, type: aggregate, count: n}\n" + TO,
        "name: name",
        "name: n",
        "step g drops it",
    ),
    "properties that nothing reads": Mistake(
        N8N,
        "- {id: s, type: @@: {vat: '19'}}\n" + BODY.replace("  body: @@", ""),
        "set, set",
        "map, merge: true, to",
        "merge: true",
    ),
    # Functions and formats
    "and before or": Mistake(
        HABIT,
        IF,
        'status = "a" or status = "b" and id > 1',
        '(status = "a" or status = "b") and id > 1',
        "parentheses",
    ),
    "= a regular expression": Mistake(
        HABIT, IF, "name = /^A/", "$contains(name, /^A/)", "$contains"
    ),
    "type's name": Mistake(HABIT, IF, '$type(id) = "int"', '$type(id) = "number"', "number"),
    "zeros on the right": Mistake(HABIT, VALUE, '$pad(qty, 5, "0")', '$pad(qty, -5, "0")', "-5"),
    "doubled letters in a picture": Mistake(
        PICTURES, VALUE, '$now("[YYYY]-[MM]-[DD]")', '$now("[Y]-[M01]-[D01]")', "[M01]"
    ),
    "zone's name as an offset": Mistake(
        HABIT,
        VALUE,
        '$now("[H01]", "Europe/Berlin")',
        '$format_time($now(), "[H01]", "Europe/Berlin")',
        "$format_time",
    ),
    "decimal comma in a picture": Mistake(
        HABIT, VALUE, '$formatNumber(total, "0,00")', '$formatNumber(total, "0.00")', "decimal"
    ),
    "phone number without quotes": Mistake(
        HABIT, TO, "phone: 555-1234", "phone: '\"555-1234\"'", '"555-1234"'
    ),
    "XML attribute": Mistake(HABIT, VALUE, "ref", "`@ref`", "`@ref`"),
    "angle brackets": Mistake(HABIT, LOG, "Hello <name>", '"Hello ${name}"', "${name}"),
    "doubled braces": Mistake(HABIT, LOG, '"Hello ${{ name }}"', '"Hello ${name}"', "without {{"),
    "pattern in $format_date": Mistake(
        PICTURES,
        VALUE,
        '$format_date(day, "DD.MM.YYYY")',
        '$format_date(day, "[D01].[M01].[Y0001]")',
        "[D01].[M01].[Y0001]",
    ),
    "field compared with itself": Mistake(
        HABIT, VALUE, "$count(lines[sku = $.sku])", "$count(lines[sku = $$.name])", "$$.FIELD"
    ),
    "outer field that the map also copies": Mistake(
        HABIT,
        TO,
        "a: id\n    b: $count(lines[price > id])",
        "a: id\n    b: $count(lines[price > $$.id])",
        "$$.id",
    ),
    ".length of a string": Mistake(LENGTH, VALUE, "name.length", "$length(name)", "$length"),
    "encoded twice": Mistake(
        HABIT,
        PATH,
        '/o\n  query: {q: "${$encodeUrlComponent(name)}"}',
        '/o\n  query: {q: "${name}"}',
        "twice",
    ),
    "object as a table": Mistake(
        HABIT, VALUE, '{"paid": 1}[status]', '$lookup({"paid": 1}, status)', "$lookup"
    ),
    "key of $lookup in quotes": Mistake(
        HABIT, VALUE, '$lookup({"paid": 1}, "status")', '$lookup({"paid": 1}, status)', "status"
    ),
    "alternatives in parentheses": Mistake(
        HABIT, IF, 'status = ("paid" or "new")', 'status in ["paid", "new"]', " in ["
    ),
    # SQL
    "parameter without its colon": Mistake(
        HABIT,
        SQL,
        "SELECT n FROM t WHERE a = :n AND id = id",
        "SELECT n FROM t WHERE a = :n AND t.id = u.id",
        ":id",
    ),
    "AND in SET": Mistake(
        HABIT,
        SQL.replace("sql.query", "sql.execute").replace("id: query", "id: u")
        + "\n  effect: idempotent",
        "UPDATE t SET a = 1 AND b = 2 WHERE c = :n",
        "UPDATE t SET a = 1, b = 2 WHERE c = :n AND d = 1",
        "comma",
    ),
    "quoted parameter": Mistake(
        QUOTED_PARAMETER,
        SQL,
        "SELECT n FROM t WHERE a = ':n'",
        "SELECT n FROM t WHERE a = :n",
        "quotes",
    ),
    "parameter in a pattern": Mistake(
        QUOTED_PARAMETER,
        SQL,
        "SELECT n FROM t WHERE a LIKE '%:n%' OR b = :n",
        "SELECT n FROM t WHERE a LIKE :n",
        "quotes",
    ),
    "question mark": Mistake(
        POSITIONAL, SQL, "SELECT n FROM t WHERE a = ?", "SELECT n FROM t WHERE a = :n", ":n"
    ),
    "template in SQL": Mistake(
        HABIT,
        SQL,
        "SELECT n FROM t WHERE a = '${name}'",
        "SELECT n FROM t WHERE a = :n",
        "parameters",
    ),
    "n8n braces in SQL": Mistake(
        N8N,
        SQL,
        "SELECT n FROM t WHERE a = :n AND b = '{{ $json.id }}'",
        "SELECT n FROM t WHERE a = :n",
        "parameters",
    ),
    "= NULL": Mistake(
        HABIT,
        SQL,
        "SELECT n FROM t WHERE a = :n AND b = NULL",
        "SELECT n FROM t WHERE a = :n AND b IS NULL",
        "IS NULL",
    ),
    # YAML
    "yes in a mapping": Mistake(HABIT, TO, "done: yes", "done: true", "true"),
    "no in a body": Mistake(HABIT, BODY, "{done: no}", "{done: false}", "false"),
    "on as a setting": Mistake(
        HABIT, "- {id: m, type: map, merge: @@, to: {a: id}}", "on", "true", "true or false"
    ),
    "leading zero": Mistake(HABIT, BODY, "{zip: 01067}", '{zip: "01067"}', '"01067"'),
    "# starts a comment": Mistake(
        HABIT, LOG, "Order #${id} arrived", '"Order #${id} arrived"', "quotes"
    ),
    "comma ends a value": Mistake(
        HABIT, BODY, "{text: Thanks, see you soon}", '{text: "Thanks, see you soon"}', "quotes"
    ),
    "colon without a space": Mistake(HABIT, BODY, "{state:done}", "{state: done}", "space"),
}
