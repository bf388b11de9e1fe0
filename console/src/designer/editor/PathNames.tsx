import { X } from "lucide-react";
import { isFields } from "@/process/document";
import type { Fields } from "@/process/document";
import { uniqueId } from "@/process/stepEdits";
import { IconButton } from "@/ui";
import styles from "./editor.module.css";

/** Rename and remove the paths of a block such as `parallel`, which have no settings to edit. */
export function PathNames({
  paths,
  onChange,
}: {
  paths: unknown;
  onChange: (paths: Fields) => void;
}) {
  const entries = Object.entries(isFields(paths) ? paths : {});

  function rename(index: number, input: HTMLInputElement) {
    const others = new Set(entries.toSpliced(index, 1).map(([name]) => name));
    const [old, steps] = entries[index]!;
    input.value = uniqueId(input.value || old, others);
    onChange(Object.fromEntries(entries.with(index, [input.value, steps])));
  }

  return (
    <div className="field" role="group" aria-label="Paths">
      <label>Paths</label>
      {entries.map(([name], index) => (
        <div key={name} className={styles.pathName}>
          <input
            aria-label={`Name of the path ${name}`}
            defaultValue={name}
            onBlur={(event) => rename(index, event.currentTarget)}
            onKeyDown={(event) => event.key === "Enter" && rename(index, event.currentTarget)}
          />
          <IconButton
            label={`Delete the path ${name} and its steps`}
            icon={X}
            onClick={() => onChange(Object.fromEntries(entries.toSpliced(index, 1)))}
          />
        </div>
      ))}
    </div>
  );
}
