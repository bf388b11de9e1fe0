import { CircleAlert, CircleCheck, Redo2, Sparkles, Undo2 } from "lucide-react";
import { Badge, Button, IconButton } from "@/ui";
import { plural } from "@/ui/format";
import type { Path } from "../expressions/paths";
import styles from "./mapper.module.css";
import { nameOf } from "./rows";
import type { History, useMapper } from "./useMapper";

const INSTRUCTIONS = "Drag a source field to a target field, or choose both with a click or Enter.";

interface ToolbarProps {
  mapper: ReturnType<typeof useMapper>;
  history: History;
  required: readonly Path[];
  missing: readonly Path[];
  onReveal: (path: Path) => void;
}

export function Toolbar({ mapper, history, required, missing, onReveal }: ToolbarProps) {
  const { pending, message, selected } = mapper;
  const nextMissing =
    missing[missing.findIndex((path) => path.join() === selected?.join()) + 1] ?? missing[0];
  return (
    <div className={styles.toolbar}>
      <Button icon={Sparkles} onClick={mapper.suggest}>
        Suggest mappings
      </Button>
      <IconButton icon={Undo2} label="Undo" disabled={!history.undo} onClick={history.undo} />
      <IconButton icon={Redo2} label="Redo" disabled={!history.redo} onClick={history.redo} />
      <span className="truncate" role="status" data-active={pending ? true : undefined}>
        {pending
          ? `Choose a target field for ${nameOf(pending, "the input")}, or press Escape.`
          : message?.text || INSTRUCTIONS}
      </span>
      {message?.combined && !pending && (
        <Button small onClick={() => mapper.change(message.combined!, selected, "Combined both.")}>
          Combine both
        </Button>
      )}
      <span className={styles.count}>
        {nextMissing && (
          <Button
            small
            icon={CircleAlert}
            data-tone="warning"
            tooltip="Go to the next one"
            onClick={() => onReveal(nextMissing)}
          >
            {missing.length} of {plural(required.length, "required field")} unmapped
          </Button>
        )}
        {!nextMissing && required.length > 0 && (
          <Badge tone="success">
            <CircleCheck size={13} aria-hidden />
            {required.length} of {plural(required.length, "required field")} mapped
          </Badge>
        )}
      </span>
    </div>
  );
}
