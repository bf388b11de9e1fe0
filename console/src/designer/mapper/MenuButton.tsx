import { ChevronDown } from "lucide-react";
import { Button, Menu, MenuItem, MenuTrigger, Popover } from "react-aria-components";
import styles from "../forms/forms.module.css";

interface Props {
  label: string;
  /** Actions by their label. */
  items: Record<string, () => void>;
  isDisabled?: boolean;
}

export function MenuButton({ label, items, isDisabled }: Props) {
  return (
    <MenuTrigger>
      <Button className="button" data-small isDisabled={isDisabled}>
        {label}
        <ChevronDown size={14} aria-hidden />
      </Button>
      <Popover className={styles.options} offset={4}>
        <Menu>
          {Object.entries(items).map(([name, action]) => (
            <MenuItem key={name} onAction={action}>
              {name}
            </MenuItem>
          ))}
        </Menu>
      </Popover>
    </MenuTrigger>
  );
}
