/**
 * Save a draft as it changes.
 *
 * Invariant: a change is on the server or in the backup until the user gives it up, and a save names
 * the revision that the user has seen.
 */

import { ApiError } from "@/api/client";
import type { Files } from "../files";
import type { SampleData } from "../sampleData";

export interface Content {
  process: string;
  base_version: string;
  files: Files;
  /** What the files were copied from, where that is not `base_version`. */
  base_files?: Files;
  sample_data: SampleData;
}

export interface Revision {
  revision: number;
  content: Content;
}

export interface SaveState extends Revision {
  status: "saved" | "saving" | "offline" | "refused" | "conflict" | "deleted";
  error?: Error;
}

export interface Ports {
  /** Returns the new revision. Throws `ApiError`. */
  save: (edit: Revision) => Promise<number>;
  /** Keeps an unsaved edit in the browser, or removes it. */
  backUp: (edit: Revision | undefined) => void;
}

const PAUSE_MS = 800;
const RETRY_MS = 3_000;

function statusAfter(error: unknown): SaveState["status"] {
  if (!(error instanceof ApiError)) return "offline"; // The request timed out.
  if (error.status === 409 && "saved_by" in error.problem) return "conflict";
  if (error.status === 404) return "deleted";
  const isTransient = error.status === 0 || error.status >= 500 || error.problem.retryable;
  return isTransient ? "offline" : "refused";
}

export class Autosave {
  private state: SaveState;
  /** A save whose outcome is unknown. It is sent again first, or the next one could conflict. */
  private unconfirmed?: Revision;
  private running?: Promise<void>;
  private timer?: ReturnType<typeof setTimeout>;
  private isOpen = false;
  private readonly listeners = new Set<() => void>();

  constructor(
    stored: Revision,
    backup: Revision | undefined,
    private readonly ports: Ports,
  ) {
    this.state = { ...(backup ?? stored), status: backup ? "saving" : "saved" };
  }

  readonly read = (): SaveState => this.state;

  readonly subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };

  /** Start saving. The returned function makes a last attempt, and stops the retries. */
  open(): () => void {
    this.isOpen = true;
    void this.flush();
    return () => {
      this.isOpen = false;
      void this.flush();
    };
  }

  readonly edit = (change: (content: Content) => Partial<Content>): void => {
    const { content, status } = this.state;
    this.set({
      content: { ...content, ...change(content) },
      status: status === "saved" || status === "refused" ? "saving" : status,
    });
    this.flushIn(PAUSE_MS);
  };

  /** Save now. Resolves when the draft is saved or the attempt has failed. */
  readonly flush = (): Promise<void> => {
    clearTimeout(this.timer);
    return (this.running ??= this.saveAll().finally(() => (this.running = undefined)));
  };

  /** Save this content over a newer revision that the user has reviewed. */
  replace(revision: number): void {
    this.set({ revision, status: "saving" });
    void this.flush();
  }

  /** Give up the unsaved changes, and continue from `stored` if it is given. */
  reset(stored?: Revision): void {
    this.unconfirmed = undefined;
    this.set({ ...stored, status: "saved", error: undefined });
  }

  private async saveAll(): Promise<void> {
    while (["saving", "offline", "refused"].includes(this.state.status)) {
      const { revision, content } = this.state;
      const edit = (this.unconfirmed ??= { revision, content });
      try {
        const saved = await this.ports.save(edit);
        if (this.unconfirmed !== edit) return;
        this.unconfirmed = undefined;
        const status = this.state.content === edit.content ? "saved" : "saving";
        this.set({ revision: saved, status, error: undefined });
        // Newer changes wait for their own pause, so that typing does not save continuously.
        if (status === "saving" && this.isOpen) return this.flushIn(PAUSE_MS);
      } catch (error) {
        if (this.unconfirmed !== edit) return;
        const status = statusAfter(error);
        if (status !== "offline") this.unconfirmed = undefined;
        else if (this.isOpen) this.flushIn(RETRY_MS);
        if (status === "refused" && this.state.content !== edit.content) continue;
        return this.set({ status, error: error as Error });
      }
    }
  }

  private flushIn(delayMs: number): void {
    clearTimeout(this.timer);
    this.timer = setTimeout(this.flush, delayMs);
  }

  private set(change: Partial<SaveState>): void {
    this.state = { ...this.state, ...change };
    const { status, revision, content } = this.state;
    this.ports.backUp(status === "saved" ? undefined : { revision, content });
    for (const listener of this.listeners) listener();
  }
}
