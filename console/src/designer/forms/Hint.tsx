import { useState } from "react";
import styles from "./forms.module.css";

const LENGTH_MAX = 130;

/** Show text in which backticks mark code. Markdown links become their text. */
export function Prose({ text }: { text: string }) {
  const parts = text.replace(/\[([^\]]+)\]\([^)]+\)/g, "$1").split("`");
  return parts.map((part, at) => (at % 2 ? <code key={at}>{part}</code> : part));
}

/** Show a field's description. A long one shows only its first sentence until it is expanded. */
export function Hint({ id, text }: { id: string; text: string }) {
  const [isExpanded, setExpanded] = useState(false);
  const first = text.length > LENGTH_MAX ? text.split(/(?<=\.) (?=[A-Z`])/)[0]! : text;
  return (
    <small id={id} className={styles.hint}>
      <Prose text={isExpanded ? text : first} />{" "}
      {first !== text && (
        <button type="button" aria-expanded={isExpanded} onClick={() => setExpanded(!isExpanded)}>
          {isExpanded ? "Less" : "More"}
        </button>
      )}
    </small>
  );
}
