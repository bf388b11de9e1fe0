import type { ReactNode } from "react";
import { Tabs as AriaTabs, Tab, TabList, TabPanel } from "react-aria-components";

interface Props {
  label: string;
  tabs: readonly { id: string; label: ReactNode; content: ReactNode }[];
  /** The selected tab. The first one is shown if no tab has this id. */
  value: string;
  onChange: (id: string) => void;
}

export function Tabs({ label, tabs, value, onChange }: Props) {
  const selected = tabs.find(({ id }) => id === value) ?? tabs[0];
  return (
    <AriaTabs
      className="tabs"
      selectedKey={selected?.id}
      onSelectionChange={(id) => onChange(String(id))}
    >
      <TabList aria-label={label}>
        {tabs.map((tab) => (
          <Tab key={tab.id} id={tab.id}>
            {tab.label}
          </Tab>
        ))}
      </TabList>
      {tabs.map((tab) => (
        <TabPanel key={tab.id} id={tab.id} className="stack">
          {tab.content}
        </TabPanel>
      ))}
    </AriaTabs>
  );
}
