"""Write the Python code for the tree of an expression.

Each method returns one Python expression. `copied` says whether the value may reach the result
unchanged, and so needs its type. Operators and paths are in `operator_code` and `path_code`.
"""

from functools import partial
from typing import Final, override

from molecule.expression import source_tree
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator import constructors, operator_code, path_code, procedures
from molecule.expression.evaluator.code_writer import NESTING_MAX, CodeWriter
from molecule.expression.evaluator.inputs import COMPUTED
from molecule.expression.evaluator.python_code import last_of
from molecule.expression.evaluator.regexes import Pattern
from molecule.expression.evaluator.signatures import Signature
from molecule.expression.evaluator.values import EMPTY, FUNCTION, NUMBER, TEXT
from molecule.expression.source_tree import Form, Term, is_operator, is_placeholder

_LITERAL_KINDS: Final = {Form.STRING: TEXT, Form.NUMBER: NUMBER, Form.LAMBDA: FUNCTION}


class Generator(CodeWriter):
    """Writes the code of one expression."""

    def write(self, tree: Term) -> None:
        """Write the main function, whose parameters are the `inputs`."""
        self._has_contextual_lambda = any("-" in one.detail for one in source_tree.walk(tree))
        self.root = tree
        body, definitions = self._block((tree,), copied=True), {}
        while pending := [name for name in self._linked if name not in definitions]:
            self._custom = self.library.functions[pending[0]]
            self.root = self.library.tree_of(self._custom)
            code = self.value(self.root, copied=True)
            definitions[pending[0]] = f"({self._linked[pending[0]]} := {code})"
        self.module.main.body = last_of([*definitions.values(), body])
        self.module.main.parameters = list(self.inputs.values())

    @override
    def value(self, term: Term, *, copied: bool = False, is_tail: bool = False) -> str:
        if self._computed and not self.context.value and term in self._computed:
            return self.input(COMPUTED, (self._computed[term],), copied=copied)
        outer, self._nesting = self._nesting, self._nesting + 1
        if self._nesting < NESTING_MAX or not term.operands:
            code = self._value(term, copied, is_tail)
        else:
            self._nesting = 0
            code = self.module.define([], lambda: self._value(term, copied, is_tail)) + "()"
        self._nesting = outer
        return code

    def _value(self, term: Term, copied: bool, is_tail: bool) -> str:  # noqa: FBT001
        if path_code.is_path(term):
            return path_code.write(self, term, copied=copied)
        match term.form:
            case Form.STRING | Form.NUMBER | Form.CONSTANT:
                return self.module.constant(operator_code.literal(term))
            case Form.OPAQUE:
                return self.module.constant(Pattern(term.text, term.position))
            case Form.VARIABLE:
                return self._variable(term, copied=copied)
            case Form.BLOCK:
                return self._block(term.operands, copied=copied, is_tail=is_tail)
            case Form.LIST:
                return self.list_code(term, copied=copied)
            case Form.OBJECT:
                return self._object(term, copied=copied)
            case Form.LAMBDA:
                return self._lambda(term)
            case Form.CALL:
                return self._call(term, copied=copied, is_tail=is_tail)
        if term.text == "|":
            return self._transform(term)
        return operator_code.write(self, term, copied=copied, is_tail=is_tail)

    def _variable(self, term: Term, *, copied: bool) -> str:
        if root := self.root_of(term):
            return self.input(root, (), copied=copied)
        if term.text == "$":
            return self.context.value
        if code := self.module.local(term.text) or self._function(term.text[1:]):
            return code
        if self._custom is None:
            self.unknown.append(term)
        return "NOTHING"

    def _function(self, name: str) -> str | None:
        """Return code for a function of the library as a value."""
        if (function := self.library.functions.get(name)) is None:
            return None
        self.used[name] = function
        if function.source:
            return self._linked.setdefault(name, f"v_{len(self._linked)}")
        return self.module.constant(self.library.native(name).value)

    def _block(self, terms: tuple[Term, ...], *, copied: bool, is_tail: bool = False) -> str:
        if not terms:
            return "NOTHING"
        module, parts = self.module, []
        names = {one: module.fresh("v") for term in terms for one in source_tree.assigned_in(term)}
        for variable, name in names.items():
            standard = self.library.functions.get(variable[1:])
            former = self._function(variable[1:]) if standard and standard.signature else None
            parts.append(f"({name} := {module.local(variable) or former or 'NOTHING'})")
        with module.framed(names, are_assigned=False):
            parts += [self.value(term) for term in terms[:-1]]
            return last_of([*parts, self.value(terms[-1], copied=copied, is_tail=is_tail)])

    @override
    def list_code(self, term: Term, *, copied: bool) -> str:
        if all(one.form in (Form.STRING, Form.NUMBER) for one in term.operands):
            return self.module.constant(list(map(operator_code.literal, term.operands)))
        parts = []
        for item in term.operands:
            code = self.value(item, copied=copied)
            parts.append(f"[{code}]" if item.form is Form.LIST else code)
        return self.located(term, self.module.call(constructors.build_list, *parts))

    def _object(self, term: Term, *, copied: bool) -> str:
        module, keys, values = self.module, term.operands[::2], term.operands[1::2]
        if len({key.text for key in keys if key.form is Form.STRING}) == len(keys):
            fields = (
                f"{module.constant(key.text)}: {self.value(value, copied=copied)}"
                for key, value in zip(keys, values, strict=True)
            )
            return module.call(constructors.without_missing, f"{{{', '.join(fields)}}}")
        if self.context.value:
            return self.grouping(term, self.context.value, term.operands, copied=copied)
        parts = []
        for key, value in zip(keys, values, strict=True):
            parts.append(self.value(key))
            parts.append(module.define([], partial(self.value, value, copied=copied)))
        return self.located(term, module.call(constructors.build_object, *parts))

    def _lambda(self, term: Term) -> str:
        module, (*parameters, body) = self.module, term.operands
        names = [module.fresh("v") for _ in parameters]

        def write_body() -> str:
            variables = dict(zip((one.text for one in parameters), names, strict=True))
            with module.framed(variables, is_lambda=True):
                return self._block((body,), copied=True, is_tail=True)

        function = module.define([*(f"{name}=NOTHING" for name in names), "*_"], write_body)
        try:
            signature = Signature(term.detail, is_built_in=False) if term.detail else None
        except ExpressionError as error:
            error.position = term.position
            raise
        return module.call(procedures.Lambda, function, str(len(names)), module.constant(signature))

    def _transform(self, term: Term) -> str:
        module, subject = self.module, self.module.fresh("x")

        def write_body() -> str:
            parts = [self.of_item(partial(self.value, one, copied=True)) for one in term.operands]
            return self.located(term, module.call(constructors.transformed, subject, *parts))

        function = module.define([subject], write_body)
        return module.call(procedures.Lambda, function, "1", module.constant(Signature("<(oa)>")))

    def _call(self, term: Term, *, copied: bool, is_tail: bool) -> str:
        module, arguments = self.module, term.operands if term.text else term.operands[1:]
        known = self.library.functions.get(term.text[1:])
        if known and self._custom is None and not module.local(term.text):
            self.calls.append((term, known))
        native = self.native_of(term)
        is_partial = any(map(is_placeholder, arguments))
        if native and not is_partial and not (term.detail and self._may_be_function(arguments[0])):
            return self.located(term, self.native_call(term, native, copied=copied))
        if native:
            function = self._function(native.function.name) or ""
        else:
            named = Term(Form.VARIABLE, term.text, term.position)
            function = self.value(named if term.text else term.operands[0])
        values = [
            module.constant(procedures.OPEN)
            if is_placeholder(one)
            else self.value(one, copied=True)
            for one in arguments
        ]
        if is_partial:
            return self.located(term, module.call(procedures.partially, function, *values))
        if term.detail:
            return self.located(term, module.call(procedures.chain, values[0], function))
        context = self.context_value(copied=True) if self._has_contextual_lambda else None
        parts = (
            function,
            context or self.context.value or "NOTHING",
            f"({', '.join([*values, ''])})",
        )
        if is_tail:
            return module.call(procedures.TailCall, *parts)
        return self.located(term, module.call(procedures.call, *parts))

    def _may_be_function(self, term: Term) -> bool:
        if native := self.native_of(term):
            is_composed = bool(term.detail) and self._may_be_function(term.operands[0])
            return is_composed or native.function.copies or any(map(is_placeholder, term.operands))
        return term.form not in (Form.NAME, Form.STRING) and not is_operator(term, ".", "&")

    @override
    def native_call(self, term: Term, native: procedures.Native, *, copied: bool) -> str:
        module, function = self.module, native.function
        self.used.setdefault(function.name, self.library.functions[function.name])
        copied = copied and function.copies
        if function.is_arithmetic and operator_code.is_short(term):
            values = self.operands(term, partial(operator_code.number, self))
        else:
            values = [self.value(one, copied=copied) for one in term.operands]
        if self._may_take_context(term, native.signature):
            return module.call(native.in_context, self.context_value(copied=copied), *values)
        classes, names = "", []
        for one, code in zip(term.operands, values, strict=True):
            first, name = module.saved(code)
            classes += "str, " if one.form is Form.STRING else f"type({first}), "
            names.append(name)
        return f"{module.constant(native)}[({classes})]({', '.join(names)})"

    def _may_take_context(self, term: Term, signature: Signature | None) -> bool:
        """Return whether `$` may be the first argument. The whole document rarely is."""
        if signature is None or not signature.takes_context:
            return False
        count = len(term.operands)
        kinds = "".join(_LITERAL_KINDS.get(one.form, EMPTY) for one in term.operands)
        is_possible = bool(self.context.value) and count < len(signature.parameters)
        return is_possible or count < signature.required or signature.needs_context(kinds)
