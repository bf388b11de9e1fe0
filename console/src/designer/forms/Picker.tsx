import { ChevronDown } from "lucide-react";
import { useContext } from "react";
import { Button, ComboBox, Input, ListBox, ListBoxItem, Popover } from "react-aria-components";
import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { parseYaml, valueAt } from "@/process/document";
import { useSamples } from "../samples/SampleProvider";
import { FormContext } from "./context";
import type { ControlProps } from "./context";
import styles from "./forms.module.css";
import { useText } from "./scalars";
import { useDeployedFiles } from "./useDeployedFiles";

type Resource = "connection" | "table" | "process" | "credential";

function namesInFiles(files: Record<string, string>, of: Resource, connector?: string | null) {
  return Object.entries(files).flatMap(([path, text]) => {
    if (of === "table") return /^tables\/(.+)\.csv$/.exec(path)?.slice(1) ?? [];
    if (!path.startsWith("connections/")) return [];
    const { data } = parseYaml(text);
    const matches = !connector || valueAt(data, ["connector"]) === connector;
    return matches ? [String(valueAt(data, ["connection"]))] : [];
  });
}

/** Return the names that the environment has, as far as the user may list them. */
function useNames(of: Resource, connector?: string | null): string[] {
  const { environment = "" } = useContext(FormContext);
  const own = useSamples().files;
  const can = useCan();
  const may = (permission: string) => !!environment && can({ permission, environment });
  const readsFiles = (of === "connection" || of === "table") && may("process.export");
  const { files } = useDeployedFiles(environment, readsFiles);
  const connections = useRead(
    "/connections",
    { query: { environment } },
    { enabled: of === "connection" && !readsFiles && may("connection.list") },
  ).data?.items;
  const processes = useRead("/processes", {}, { enabled: of === "process" && may("process.list") })
    .data?.items;
  const credentials = useRead(
    "/credentials",
    { query: { environment } },
    { enabled: of === "credential" && may("credential.list") },
  ).data?.items;
  if (of === "process") return processes?.map((item) => item.process) ?? [];
  if (of === "credential") return credentials?.map((item) => item.credential) ?? [];
  const listed = of === "connection" && !readsFiles ? (connections ?? []) : [];
  return [
    ...namesInFiles({ ...files, ...own }, of, connector),
    ...listed.map((item) => item.connection),
  ];
}

/** Choose a resource of the environment, or type the name of one that does not exist yet. */
export function Picker(props: ControlProps & { of: Resource }) {
  const { label, of, schema, describedBy, isRequired, isInvalid } = props;
  const [text, setText] = useText(props);
  const connector = schema["x-connector"];
  const names = [...new Set(useNames(of, connector))].sort();
  return (
    <ComboBox
      aria-label={label}
      aria-describedby={describedBy}
      className={styles.picker}
      allowsCustomValue
      validationBehavior="aria"
      {...{ isRequired, isInvalid }}
      inputValue={text}
      onInputChange={(typed) => typed !== text && setText(typed)}
    >
      <Input className={styles.input} placeholder={`Choose or type a ${of}`} />
      {names.length > 0 && (
        <Button>
          <ChevronDown size={15} aria-hidden />
        </Button>
      )}
      <Popover className={styles.options} offset={4}>
        <ListBox>
          {names.map((name) => (
            <ListBoxItem key={name} id={name}>
              {name}
            </ListBoxItem>
          ))}
        </ListBox>
      </Popover>
    </ComboBox>
  );
}
