import type { Component } from "./components";

/** Return a component whose fields have the defaults of a file's language version. */
export function withLanguageDefaults(component: Component | undefined, language: unknown) {
  if (!component?.fields.properties) return component;
  const fields = Object.entries(component.fields.properties).map(([name, field]) => {
    const value = field["x-defaults"]?.[String(language)];
    return [name, value === undefined ? field : { ...field, default: value }] as const;
  });
  return { ...component, fields: { ...component.fields, properties: Object.fromEntries(fields) } };
}
