import type { LucideIcon } from "lucide-react";
import { useState } from "react";
import type { ReactNode } from "react";
import {
  Autocomplete,
  Header,
  Input,
  Menu,
  MenuItem,
  MenuSection,
  Text,
  TextField,
} from "react-aria-components";
import { Badge, Dialog } from "@/ui";
import type { Tone } from "@/ui";
import { Prose } from "../forms/Hint";
import styles from "./menus.module.css";
import { formatLabel, search } from "./search";
import type { Match, Searchable } from "./search";

export interface Choice extends Searchable {
  icon: LucideIcon;
  tone: Tone;
  note?: string;
  maturity?: { text: string; isWarning: boolean };
  /** Whether the choice leads to further choices. */
  staysOpen?: boolean;
  /** Takes the file format that the search named, if the choice supports it. */
  choose: (format?: string) => void;
}

function Item({ id, choice, format, onClose }: Match<Choice> & { onClose: () => void }) {
  const { name, description, icon: Icon, tone, note, maturity, choose } = choice;
  return (
    <MenuItem
      id={id}
      textValue={name}
      onAction={() => {
        if (!choice.staysOpen) onClose();
        choose(format);
      }}
    >
      <span className={styles.icon} data-tone={tone}>
        <Icon size={16} aria-hidden />
      </span>
      <span className={styles.choice}>
        <Text slot="label">{name}</Text>
        {description && (
          <Text slot="description" elementType="small">
            <Prose text={description} />
            {maturity && (
              <span className={styles.maturity} data-warning={maturity.isWarning || undefined}>
                {maturity.text}
              </span>
            )}
          </Text>
        )}
      </span>
      {format && <Badge tone="accent">{formatLabel(format)}</Badge>}
      {note && <Badge tone="warning">{note}</Badge>}
    </MenuItem>
  );
}

interface Props {
  title: string;
  placeholder: string;
  choices: readonly Choice[];
  initialQuery?: string;
  /** What to offer if the search has no match. */
  alternatives?: ReactNode;
  onClose: () => void;
}

/** A dialog with a searchable list. */
export function Picker({ title, placeholder, choices, onClose, ...props }: Props) {
  const [query, setQuery] = useState(props.initialQuery ?? "");
  const groups = search(choices, query);
  return (
    <Dialog title={title} isUnsaved={false} onClose={onClose}>
      <Autocomplete inputValue={query} onInputChange={setQuery}>
        <TextField className="field" aria-label="Search" autoFocus>
          <Input placeholder={placeholder} />
        </TextField>
        <div className={styles.choices} tabIndex={0}>
          <Menu
            aria-label={title}
            escapeKeyBehavior="none"
            renderEmptyState={() => (
              <p className="empty muted">Nothing matches. Try another word.</p>
            )}
          >
            {groups.map(({ name: group, matches, total }) => (
              <MenuSection key={group} id={group}>
                <Header>
                  {group}
                  {total > matches.length && ` (${matches.length} of ${total}; search for others)`}
                </Header>
                {matches.map((match) => (
                  <Item key={match.id} {...match} id={`${group}/${match.id}`} onClose={onClose} />
                ))}
              </MenuSection>
            ))}
          </Menu>
        </div>
      </Autocomplete>
      {!groups.length && props.alternatives}
    </Dialog>
  );
}
