import { isFields } from "@/process/document";
import type { Fields } from "@/process/document";
import { Select, TextField } from "@/ui";

const METHODS = [
  { value: "", label: "None" },
  { value: "bearer", label: "Bearer token" },
  { value: "basic", label: "User and password", field: ["user", "User"] },
  { value: "api_key", label: "API key", field: ["header", "Header"] },
  {
    value: "oauth2.client_credentials",
    label: "OAuth2 client credentials",
    field: ["client", "Client ID"],
  },
];

/** Offer the common methods of an HTTP connection's `auth`, which its spec leaves free-form. */
export function AuthFields(props: { value: unknown; onChange: (auth?: Fields) => void }) {
  const auth = isFields(props.value) ? props.value : {};
  const type = String(auth.type ?? "");
  const method = METHODS.find(({ value }) => value === type);
  const [key, label] = method?.field ?? [];
  return (
    <>
      <Select
        label="Authentication"
        hint={type && "The credential holds the secret."}
        value={type}
        options={method ? METHODS : [...METHODS, type]}
        onChange={(chosen) => props.onChange(chosen ? { type: chosen } : undefined)}
      />
      {key && label && (
        <TextField
          label={label}
          value={String(auth[key] ?? "")}
          onChange={(text) => props.onChange({ ...auth, [key]: text || undefined })}
        />
      )}
    </>
  );
}
