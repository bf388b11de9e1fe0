import { Notice } from "@/ui";

export function FilesWarning() {
  return (
    <Notice tone="warning" title="This process was deployed from files">
      The next <code>molecule apply</code> replaces changes made here. To keep them, download the
      draft and commit its files to your repository.
    </Notice>
  );
}
