import { keepPreviousData } from "@tanstack/react-query";
import { useState } from "react";
import { useRead } from "@/api/queries";
import { TextField } from "@/ui";

const CHOICES_MAX = 200;

/** Read the deployments for a picker. If there are many, `searchField` narrows them down. */
export function useProcessChoices(
  scope: { environment?: string; process?: string },
  enabled = true,
) {
  const [search, setSearch] = useState<string>();
  const query = useRead(
    "/processes",
    { query: { ...scope, search, limit: scope.process ? undefined : CHOICES_MAX } },
    { enabled, placeholderData: keepPreviousData },
  );
  const hasMore = Boolean(query.data?.next);
  const searchField = (hasMore || search !== undefined) && (
    <TextField
      label="Find a process"
      type="search"
      placeholder="Part of its name"
      maxLength={100}
      value={search ?? ""}
      onChange={setSearch}
    />
  );
  const more = { value: " ", label: "Use “Find a process” for more", disabled: true };
  return { query, searchField, lastOptions: hasMore ? [more] : [] };
}
