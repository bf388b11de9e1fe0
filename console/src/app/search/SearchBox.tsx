import { useQueries } from "@tanstack/react-query";
import { Search } from "lucide-react";
import { useEffect, useId, useRef, useState } from "react";
import type { KeyboardEvent } from "react";
import { useLocation } from "wouter";
import { queryClient } from "@/api/queries";
import { useSettled } from "@/designer/forms/useSettled";
import { confirmLeaving } from "../LeaveGuard";
import styles from "./SearchBox.module.css";
import { useSearchQueries } from "./sources";

const PAUSE_MS = 200;

/** Jump to a process, execution or page. React Aria's combo box would enlarge every first load. */
export function SearchBox() {
  const id = useId();
  const input = useShortcut();
  const [, navigate] = useLocation();
  const [typed, setTyped] = useState("");
  const [hasFocus, setFocus] = useState(false);
  const [chosen, setChosen] = useState<string>();
  const text = typed.trim();
  const isSettled = useSettled(text, PAUSE_MS) === text;
  const queriesFor = useSearchQueries();
  const results = useQueries({ queries: queriesFor(isSettled && hasFocus ? text : "") });
  const matches = results.flatMap(({ data }) => data ?? []);
  const position = Math.max(
    0,
    matches.findIndex(({ href }) => href === chosen),
  );
  const activeId = matches.length ? `${id}-${position}` : undefined;
  useEffect(() => {
    if (activeId) document.getElementById(activeId)?.scrollIntoView({ block: "nearest" });
  }, [activeId]);

  function type(value: string) {
    setTyped(value);
    setChosen(undefined);
  }
  function open(href: string) {
    type("");
    confirmLeaving(() => navigate(href));
    document.getElementById("main")?.focus();
  }
  async function openFirst() {
    for (const query of queriesFor(text)) {
      // The panel shows the error of a source that fails.
      const [first] = await queryClient.fetchQuery(query).catch(() => []);
      if (input.current !== document.activeElement || input.current?.value !== typed) return;
      if (first) return open(first.href);
    }
  }
  function onKeyDown(event: KeyboardEvent) {
    if (event.nativeEvent.isComposing) return;
    if (event.key === "ArrowDown") setChosen(matches[(position + 1) % matches.length]?.href);
    else if (event.key === "ArrowUp") setChosen(matches.at(position - 1)?.href);
    else if (event.key === "Enter") void (chosen ? open(chosen) : openFirst());
    else if (event.key === "Escape") type("");
    else return;
    event.preventDefault();
  }
  function status() {
    if (!text) return "Type a process name, an execution ID or a business key.";
    if (!isSettled || results.some(({ isPending }) => isPending)) return "Searching…";
    const error = results.find(({ error }) => error)?.error;
    if (error) return `Some results are missing: ${error.message}`;
    return matches.length ? "Choose with the arrow keys, and press Enter." : "Nothing matches.";
  }

  return (
    <div className={styles.box}>
      <Search size={15} aria-hidden />
      <input
        ref={input}
        role="combobox"
        aria-label="Find anything"
        aria-keyshortcuts="Control+K Meta+K"
        aria-autocomplete="list"
        aria-expanded={matches.length > 0}
        aria-controls={activeId && id}
        aria-activedescendant={activeId}
        placeholder="Find (Ctrl+K)"
        autoComplete="off"
        spellCheck={false}
        maxLength={200}
        value={typed}
        onChange={(event) => type(event.target.value)}
        onFocus={() => setFocus(true)}
        onBlur={() => setFocus(false)}
        onKeyDown={onKeyDown}
      />
      {hasFocus && (
        <div className={styles.panel} onMouseDown={(event) => event.preventDefault()}>
          {activeId && (
            <div id={id} role="listbox" aria-label="Matches" tabIndex={-1}>
              {matches.map(({ href, title, detail }, index) => (
                <div
                  key={href}
                  id={`${id}-${index}`}
                  role="option"
                  aria-selected={index === position}
                  onClick={() => open(href)}
                >
                  <span className="truncate">{title}</span>
                  <small className="truncate">{detail}</small>
                </div>
              ))}
            </div>
          )}
          <small role="status">{status()}</small>
        </div>
      )}
    </div>
  );
}

/** Return a ref to the input that Ctrl+K or ⌘K focuses, unless an editor has used the key. */
function useShortcut() {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    function focus(event: globalThis.KeyboardEvent) {
      if (event.key !== "k" || !(event.ctrlKey || event.metaKey) || event.defaultPrevented) return;
      event.preventDefault();
      input.current?.focus();
      input.current?.select();
    }
    addEventListener("keydown", focus);
    return () => removeEventListener("keydown", focus);
  }, []);
  return input;
}
