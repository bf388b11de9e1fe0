import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { EditorView } from "@codemirror/view";
import { tags } from "@lezer/highlight";

const tint = (token: string, percent: number) =>
  `color-mix(in srgb, var(${token}) ${percent}%, transparent)`;

/** The YAML editor's colours. They are tokens, so one theme serves light and dark. */
export const yamlTheme = [
  EditorView.theme({
    "&": { height: "100%", backgroundColor: "var(--surface)", fontSize: "12px" },
    "&.cm-focused": { outline: "none" },
    ".cm-scroller": {
      fontFamily: "var(--font-mono)",
      fontVariantLigatures: "none",
      lineHeight: "1.65",
      scrollbarWidth: "thin",
    },
    ".cm-content": { padding: "10px 0", caretColor: "var(--text)" },
    ".cm-gutters": { border: "none", background: "var(--surface)", color: "var(--text-muted)" },
    ".cm-lineNumbers .cm-gutterElement": { minWidth: "34px", paddingRight: "8px" },
    ".cm-selected-step": {
      background: tint("--accent", 7),
      boxShadow: "inset 2px 0 var(--accent)",
    },
    ".cm-searchMatch": { background: tint("--warning", 25) },
    ".cm-lintRange": { backgroundImage: "none", paddingBottom: "0", textUnderlineOffset: "3px" },
    ".cm-lintRange-error": { textDecoration: "underline wavy var(--danger)" },
    ".cm-lintRange-warning": { textDecoration: "underline wavy var(--warning)" },
    ".cm-diagnostic-error": { borderLeftColor: "var(--danger)" },
    ".cm-diagnostic-warning": { borderLeftColor: "var(--warning)" },
    ".cm-diagnostic, .cm-tooltip.cm-completionInfo": { maxWidth: "380px", padding: "6px 10px" },
    ".cm-tooltip, .cm-panels": {
      border: "1px solid var(--border)",
      background: "var(--surface)",
      color: "var(--text)",
    },
    ".cm-tooltip": { borderRadius: "var(--radius)", boxShadow: "var(--shadow-raised)" },
    ".cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: "var(--font-mono)", padding: "3px" },
    ".cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: "3px 8px", borderRadius: "4px" },
    ".cm-tooltip-autocomplete ul li[aria-selected]": {
      background: "var(--accent-soft)",
      color: "var(--accent)",
    },
    ".cm-completionDetail": { color: "var(--text-muted)", fontStyle: "normal" },
    ".cm-button, .cm-textfield": {
      border: "1px solid var(--border-strong)",
      borderRadius: "4px",
      background: "var(--surface)",
      fontSize: "12px",
    },
  }),
  syntaxHighlighting(
    HighlightStyle.define([
      { tag: tags.propertyName, color: "var(--accent)" },
      { tag: tags.string, color: "var(--success)" },
      { tag: tags.comment, color: "var(--text-muted)", fontStyle: "italic" },
      { tag: tags.punctuation, color: "var(--text-muted)" },
    ]),
  ),
];
