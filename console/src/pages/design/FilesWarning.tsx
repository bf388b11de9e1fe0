import { Notice } from "@/ui";

export function FilesWarning() {
  return (
    <Notice tone="warning" title="This process was deployed from files">
      The next <code>molecule apply</code> keeps changes made here, but stops if its files change
      the same lines. Download the draft and commit its files to your repository.
    </Notice>
  );
}
