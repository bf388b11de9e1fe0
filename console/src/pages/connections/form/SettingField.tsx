import { useId, useState } from "react";
import { FormField } from "@/designer/forms/FormField";
import { Hint } from "@/designer/forms/Hint";
import { SettingName } from "@/designer/forms/scalars";
import { useDraft } from "@/designer/forms/useDraft";
import { withValue } from "@/process/edit";
import { TextArea, TextField } from "@/ui";
import styles from "./form.module.css";
import { isSecret } from "./layout";
import type { ShownSetting } from "./layout";
import { SecretField } from "./SecretField";
import { hasPassword, newSecretHeader } from "./secrets";

interface Props {
  environment: string;
  connection: string;
  setting: ShownSetting;
  value: unknown;
  onChange: (value: unknown) => void;
}

/** Edit one setting of a connection, and refuse a secret that is typed into the wrong field. */
export function SettingField(props: Props) {
  const { setting, value } = props;
  const { schema } = setting;
  if (isSecret(setting)) return <SecretField {...props} reference={String(value ?? "")} />;
  if (schema["x-kind"] === "texts") return <TextSetting {...props} isList />;
  const isText = [schema.type].flat().includes("string") && !schema.enum;
  const isPlain = isText && (schema["x-kind"] ?? "text") === "text" && typeof value !== "object";
  return isPlain ? <TextSetting {...props} /> : <OtherSetting {...props} />;
}

function TextSetting({ setting, value, onChange, isList }: Props & { isList?: boolean }) {
  const { label, schema, placeholder, isRequired, isMultiline } = setting;
  const [text, edit] = useDraft([value ?? ""].flat().join(", "));
  const hintId = useId();
  const hint = setting.hint ?? schema.description;
  const Control = isMultiline ? TextArea : TextField;
  return (
    <div className={styles.setting}>
      <Control
        label={label}
        aside={<SettingName label={label} name={setting.path.join(".")} />}
        error={
          hasPassword(text)
            ? "Remove the password from this address, and enter it in its own field."
            : undefined
        }
        {...(hint && !hasPassword(text) && { "aria-describedby": hintId })}
        aria-required={isRequired || undefined}
        placeholder={placeholder ?? String(schema.default ?? "")}
        autoComplete="off"
        spellCheck={false}
        value={text}
        onChange={(typed) => {
          const kept = hasPassword(typed) ? "" : typed.trim();
          const items = isList ? kept.split(/[\s,]+/).filter(Boolean) : [kept];
          edit(typed, items.join(", "));
          onChange(items[0] ? (isList ? items : kept) : undefined);
        }}
      />
      {hint && <Hint id={hintId} text={hint} />}
    </div>
  );
}

function OtherSetting({ setting, value, onChange }: Props) {
  const [refused, setRefused] = useState<string>();
  return (
    <div className={styles.setting}>
      <FormField
        label={setting.label}
        name={setting.path.join(".")}
        schema={setting.schema}
        isRequired={setting.isRequired}
        path={setting.path}
        value={value}
        onChange={(path, changed) => {
          const next = withValue(value, path, changed);
          const header = setting.path[0] === "headers" ? newSecretHeader(value, next) : undefined;
          setRefused(header);
          if (!header) onChange(next);
        }}
      />
      {refused && (
        <small data-tone="danger" role="alert">
          {refused} is not saved, because every viewer could read it here. Choose the sign-in method
          “API key” or “Bearer token” instead.
        </small>
      )}
    </div>
  );
}
