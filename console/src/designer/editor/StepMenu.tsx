import { Ellipsis } from "lucide-react";
import {
  Button,
  Keyboard,
  Menu,
  MenuItem,
  MenuSection,
  MenuTrigger,
  Popover,
  Text,
} from "react-aria-components";
import type { Step } from "@/process/model";
import type { Catalog } from "../forms/components";
import { findComponent } from "../forms/sections";
import { ACTION_GROUPS, displayKeys, pathActions } from "./actions";
import type { Editing } from "./actions";
import styles from "./menus.module.css";

interface Props {
  step: Step;
  editing: Editing;
  catalog?: Catalog;
  isOpen: boolean;
  onOpenChange: (isOpen: boolean) => void;
}

export function StepMenu({ step, editing, catalog, isOpen, onOpenChange }: Props) {
  const paths = pathActions(step, catalog && findComponent(catalog, "step", step.data));
  const groups = ACTION_GROUPS.map((group, index) => (index ? group : [...group, ...paths]));
  return (
    <MenuTrigger isOpen={isOpen} onOpenChange={onOpenChange}>
      <Button className="button" data-small data-icon-only aria-label={`Actions for ${step.id}`}>
        <Ellipsis size={15} aria-hidden />
      </Button>
      <Popover className={styles.popover} placement="bottom start">
        <Menu>
          {groups.map((group, index) => (
            <MenuSection key={index}>
              {group
                .filter(({ applies }) => applies?.(step) ?? true)
                .map(({ label, icon: Icon, keys, run }) => (
                  <MenuItem key={label} textValue={label} onAction={() => run(step, editing)}>
                    <Icon size={15} aria-hidden />
                    <Text slot="label">{label}</Text>
                    {keys && <Keyboard>{displayKeys(keys)}</Keyboard>}
                  </MenuItem>
                ))}
            </MenuSection>
          ))}
        </Menu>
      </Popover>
    </MenuTrigger>
  );
}
