import { Plus } from "lucide-react";
import { useCan } from "@/app/session";
import { LinkButton } from "./Button";

/** Lead from an empty page to the templates, if the user may design a process. */
export function NewProcessLink() {
  if (!useCan()({ permission: "draft.create", anywhere: true })) return null;
  return (
    <LinkButton icon={Plus} href="/processes?new=1">
      Design a process
    </LinkButton>
  );
}
