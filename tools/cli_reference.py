"""Generates the reference of all commands from the CLI's parser."""

import re
from collections.abc import Iterator
from typing import Final

from cyclopts import App
from cyclopts.argument import Argument

from molecule.cli.main import app
from tools.markdown_format import code_list, slug, table

_COMMON_OPTIONS: Final = ("--output", "--context", "--site")


def commands(parent: App = app, path: str = "molecule") -> Iterator[tuple[str, App]]:
    """Yield every command and group that `--help` lists, with its full name."""
    for name in parent:
        if not name.startswith("-") and parent[name].show:
            yield f"{path} {name}", parent[name]
            yield from commands(parent[name], f"{path} {name}")


def reference() -> str:
    """Return an index, the options that most commands share, and an entry for each command."""
    listed = [(name, command, _arguments(command)) for name, command in commands()]
    lines = [_bullet(argument) for _, _, arguments in listed for argument in arguments]
    common = {
        option: max((line for line in lines if line.startswith(f"- `{option}`")), key=lines.count)
        for option in _COMMON_OPTIONS
    }
    index = (
        (f"[`{name}`](#{slug(name)})", _prose(command.help).partition("\n")[0])
        for name, command, _ in listed
        if name.count(" ") == 1
    )
    parts = [table(("Command", "Purpose"), index), "## Common options", "\n".join(common.values())]
    for name, command, arguments in listed:
        parts += [f"{'##' if name.count(' ') == 1 else '###'} `{name}`", _prose(command.help)]
        if command.default_command is None:
            continue
        shared = [one for one in arguments if _bullet(one) in common.values()]
        bullets = [_bullet(one) for one in arguments if one not in shared]
        if shared:
            bullets.append(f"- [Common options](#common-options): {_names(shared)}")
        parts += [f"```text\nUsage: {_usage(name, arguments)}\n```", "\n".join(bullets)]
    return "\n\n".join(part for part in parts if part)


def _arguments(command: App) -> list[Argument]:
    if command.default_command is None:
        return []
    return [one for one in command.assemble_argument_collection(parse_docstring=True) if one.show]


def _usage(name: str, arguments: list[Argument]) -> str:
    words = [name]
    for argument in arguments:
        if argument.index is not None:
            value = _placeholder(argument) + ("..." if argument.token_count()[1] else "")
            words.append(value if argument.required else f"[{value}]")
        elif argument.required:
            words.append(f"{argument.name} {'' if argument.is_flag() else 'VALUE'}".strip())
    has_options = any(one.index is None and not one.required for one in arguments)
    return " ".join([*words, "[OPTIONS]"] if has_options else words)


def _placeholder(argument: Argument) -> str:
    return argument.name.lstrip("-").upper()


def _names(arguments: list[Argument]) -> str:
    return code_list(argument.name for argument in arguments)


def _bullet(argument: Argument) -> str:
    # A negation such as `--no-wait` matters only for a flag that is on by default.
    negations = () if argument.field_info.default is True else argument.negatives
    names = [name for name in argument.names if name.startswith("-") and name not in negations]
    if argument.index is not None:
        names.insert(0, _placeholder(argument))
    kind = "flag" if argument.is_flag() else code_list(argument.get_choices() or ())
    notes = "; ".join(note for note in (kind, "required" * argument.required) if note)
    description = _prose(argument.parameter.help or "").replace("\n\n", " ")
    return f"- {code_list(names)}{f' ({notes})' if notes else ''}: {description}".rstrip(": ")


def _prose(text: str) -> str:
    """Convert plain help text to Markdown, in which options are code and `*` or `<` is literal."""
    parts = re.split(r"(`[^`]*`)", "\n\n".join(" ".join(one.split()) for one in text.split("\n\n")))
    for number in range(0, len(parts), 2):
        escaped = parts[number].replace("*", r"\*").replace("<", "&lt;")
        parts[number] = re.sub(r"(?<![\w-])--[a-z][\w-]*", r"`\g<0>`", escaped)
    return "".join(parts)
