import { request } from "@/api/client";

/** Return the whole log as the JSON Lines that `molecule audit verify FILE` checks. */
export async function exportLog(): Promise<Blob> {
  let page = await request("get", "/audit/export");
  const last = Number(page.chain.last);
  const lines: object[] = [{ chain: page.chain }];
  for (;;) {
    // Records that were appended after the export started are not part of its chain.
    const appended = page.items.findIndex(
      ({ sequence }) => Number(sequence) > last && Number(sequence) <= Number(page.chain.last),
    );
    lines.push(...page.items.slice(0, appended < 0 ? undefined : appended));
    if (appended >= 0 || !page.next) break;
    page = await request("get", "/audit/export", { query: { cursor: page.next } });
  }
  return new Blob(lines.map((line) => `${JSON.stringify(line)}\n`));
}
