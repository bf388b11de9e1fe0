"""Run stylesheets with Saxon, reading one JSON request per line and writing one response.

Invariant: while a stylesheet runs on a node, the kernel lets this process open no file or socket.
"""

import json
import sys
from contextlib import suppress
from functools import lru_cache
from typing import Any, Final

import saxonche  # type: ignore[import-not-found]  # it ships no type stubs

from molecule.support import process_limits

_MEMORY_BYTES_MAX: Final = 2 * 1024**3
_RESULT_LENGTH_MAX: Final = 64 * 1024**2
_ERROR_LENGTH_MAX: Final = 600


class _Saxon:
    def __init__(self) -> None:
        self._processor = saxonche.PySaxonProcessor(license=False)
        for name, value in (("allowedProtocols", "none"), ("allow-external-functions", "false")):
            self._processor.set_configuration_property(f"http://saxon.sf.net/feature/{name}", value)
        self._compiler = self._processor.new_xslt30_processor()
        self._compiled = lru_cache(maxsize=32)(self._compile)

    def respond(self, request: dict[str, Any]) -> dict[str, str]:
        stage, executable = "xslt", None
        try:
            compiled = self._compiled(request["xslt"], request["adapted"])
            if request["xml"] is None:
                return {"result": ""}
            stage = "from"
            source = self._processor.parse_xml(xml_text=request["xml"] or " ", encoding="utf-8")
            stage, executable = "xslt", compiled.clone()
            executable.set_save_xsl_message(True)
            # The result is a string, which later steps write as UTF-8 by default.
            executable.set_property("!encoding", "UTF-8")
            executable.set_global_context_item(xdm_item=source)
            for name, value in request["parameters"].items():
                executable.set_parameter(name, self._atomic(*value))
            result = executable.apply_templates_returning_string(xdm_value=source, encoding="utf-8")
        except saxonche.PySaxonApiError as error:
            reason = str(error)
            if executable and "xsl:message" in reason and (sent := executable.get_xsl_messages()):
                reason += f": {sent.item_at(sent.size - 1).string_value}"
            return {"field": stage, "error": " ".join(reason[:_ERROR_LENGTH_MAX].split())}
        if len(result or "") > _RESULT_LENGTH_MAX:
            return {"field": stage, "error": f"the result exceeds {_RESULT_LENGTH_MAX} characters"}
        return {"result": result or ""}

    def _compile(self, text: str, adapted: str | None) -> Any:
        if adapted is not None:
            # An error must quote the user's own text, which may also be valid by itself.
            with suppress(saxonche.PySaxonApiError):
                return self._compiler.compile_stylesheet(stylesheet_text=adapted, encoding="utf-8")
        return self._compiler.compile_stylesheet(stylesheet_text=text, encoding="utf-8")

    def _atomic(self, type_: str, text: str) -> Any:
        return self._processor.make_atomic_value(type_, text)


def main() -> None:
    """Serve requests until the input ends. The CPU timer's signal ends the process."""
    process_limits.restrict("DATA", _MEMORY_BYTES_MAX)
    saxon = _Saxon()
    process_limits.restrict("CORE", 0)
    process_limits.restrict("NOFILE", 0)
    process_limits.reset_time_limit_signal()
    for line in sys.stdin.buffer:
        request = json.loads(line)
        with process_limits.time_limit(max(request["time_ms"], 1) / 1000):
            response = saxon.respond(request)
        sys.stdout.buffer.write(json.dumps(response).encode() + b"\n")
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    main()
