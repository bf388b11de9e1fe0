import type { LucideIcon } from "lucide-react";
import { useState } from "react";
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

export interface Choice {
  name: string;
  group: string;
  description?: string;
  icon: LucideIcon;
  tone: Tone;
  note?: string;
  choose: () => void;
}

const CHOICES_SHOWN = 120;

/** Rank matches of the name before matches of the description. Returns 0 if a word is missing. */
function score({ name, group, description }: Choice, query: string): number {
  const words = query.split(/\s+/);
  const hasAll = (text: string) => words.every((word) => text.toLowerCase().includes(word));
  if (name === words.join(".")) return 4;
  if (name.startsWith(query)) return 3;
  return hasAll(name) ? 2 : Number(hasAll(`${name} ${group} ${description ?? ""}`));
}

function search(choices: readonly Choice[], query: string): [string, Choice[]][] {
  const matches = choices
    .map((choice) => ({ choice, rank: query ? score(choice, query) : 1 }))
    .filter(({ rank }) => rank > 0)
    .sort((one, other) => other.rank - one.rank)
    .slice(0, CHOICES_SHOWN);
  const groups = new Map<string, Choice[]>();
  for (const { choice } of matches) {
    const group = query ? "Matches" : choice.group;
    groups.set(group, [...(groups.get(group) ?? []), choice]);
  }
  return [...groups];
}

interface Props {
  title: string;
  placeholder: string;
  choices: readonly Choice[];
  onClose: () => void;
}

/** A dialog with a searchable list. */
export function Picker({ title, placeholder, choices, onClose }: Props) {
  const [query, setQuery] = useState("");
  const groups = search(choices, query.trim().toLowerCase());
  return (
    <Dialog title={title} onClose={onClose}>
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
            {groups.map(([group, members]) => (
              <MenuSection key={group} id={group}>
                <Header>{group}</Header>
                {members.map(({ name, description, icon: Icon, tone, note, choose }) => (
                  <MenuItem
                    key={name}
                    id={`${group}/${name}`}
                    textValue={name}
                    onAction={() => {
                      onClose();
                      choose();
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
                        </Text>
                      )}
                    </span>
                    {note && <Badge tone="warning">{note}</Badge>}
                  </MenuItem>
                ))}
              </MenuSection>
            ))}
          </Menu>
        </div>
      </Autocomplete>
    </Dialog>
  );
}
