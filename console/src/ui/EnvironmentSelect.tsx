import { useRead } from "@/api/queries";
import { Select } from "./fields";

interface Props {
  value: string;
  onChange: (environment: string) => void;
  label?: string;
  /** Whether the empty value, which means all environments, may be chosen. */
  allowsAll?: boolean;
}

export function EnvironmentSelect({ value, onChange, label = "Environment", allowsAll }: Props) {
  const names = useRead("/environments").data?.items.map((item) => item.environment) ?? [];
  const empty = { value: "", label: allowsAll ? "All environments" : "Choose an environment" };
  const options = [...new Set([...names, value])].filter(Boolean);
  return (
    <Select
      label={label}
      value={value}
      onChange={onChange}
      required={!allowsAll}
      options={allowsAll || !value ? [empty, ...options] : options}
    />
  );
}
