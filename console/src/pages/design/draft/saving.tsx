/** Show whether the draft is saved, and let the user resolve what prevents that. */

import { useQuery } from "@tanstack/react-query";
import { CloudAlert, CloudCheck, CloudOff, CloudUpload } from "lucide-react";
import { useState } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import { READ_ONCE, useAction } from "@/api/queries";
import { Button, Dialog, ErrorNotice, Loaded, Notice, Time, toast } from "@/ui";
import { DiffView } from "@/ui/DiffView";
import { Subject } from "@/ui/Subject";
import type { Autosave, SaveState } from "./autosave";
import styles from "./draft.module.css";
import { unifiedDiff } from "./unifiedDiff";
import { bodyOf, revisionOf } from "./useAutosave";
import type { Draft } from "./useAutosave";

const NOT_SAVED = { label: "Not saved", icon: CloudAlert, tone: "danger" };
const STATUSES = {
  saved: { label: "Saved", icon: CloudCheck, tone: "neutral" },
  saving: { label: "Saving…", icon: CloudUpload, tone: "neutral" },
  offline: { label: "Offline", icon: CloudOff, tone: "warning" },
  refused: NOT_SAVED,
  conflict: NOT_SAVED,
  deleted: NOT_SAVED,
};

export function SaveStatus({ status }: Pick<SaveState, "status">) {
  const { label, icon: Icon, tone } = STATUSES[status];
  return (
    <small className={styles.status} data-tone={tone}>
      <Icon size={15} aria-hidden />
      {label}
    </small>
  );
}

interface Props {
  draft: Draft;
  state: SaveState;
  autosave: Autosave;
  /** Called after the content was replaced by the stored one. */
  onReset: () => void;
}

function SaveCopyButton({ draft, autosave }: Props) {
  const { environment, process } = draft;
  const [, navigate] = useLocation();
  const copy = useAction(async () => {
    const body = { environment, ...bodyOf(autosave.read().content, draft) };
    const { id } = await request("post", "/drafts", { body });
    autosave.reset();
    toast("Your version was saved as a new draft.");
    navigate(`/drafts/${id}`);
  });
  return (
    <Button
      variant="primary"
      need={{ permission: "draft.create", environment, process }}
      busy={copy.isPending}
      onClick={() => copy.mutate(undefined, { onError: (error) => toast(error.message, "danger") })}
    >
      Save mine as a new draft
    </Button>
  );
}

function ConflictDialog({ onClose, ...props }: Props & { onClose: () => void }) {
  const { draft, state, autosave } = props;
  const target = { path: { draft: draft.id }, query: { fresh: true } };
  // With `useRead`, this would share the page's cache entry, which holds the outdated revision.
  const query = useQuery({
    queryKey: ["conflicting draft", draft.id, state.revision],
    queryFn: () => request("get", "/drafts/{draft}", target),
    ...READ_ONCE,
  });
  return (
    <Dialog title="This draft was changed elsewhere" size="wide" onClose={onClose}>
      <Loaded query={query}>
        {(theirs) => (
          <>
            <p>
              <strong>
                <Subject name={theirs.saved_by} />
              </strong>{" "}
              saved another version (<Time ms={theirs.saved_at_ms} />) while you were editing. Lines
              marked − are only in theirs, and lines marked + are only in yours.
            </p>
            <DiffView
              diff={unifiedDiff(theirs.files, state.content.files)}
              empty="The files are the same. Only the sample data or the base version differs."
            />
            <div className="row end">
              <Button
                onClick={() => {
                  autosave.reset(revisionOf(theirs));
                  props.onReset();
                }}
              >
                Discard mine
              </Button>
              <Button onClick={() => autosave.replace(theirs.revision)}>Overwrite theirs</Button>
              <SaveCopyButton {...props} />
            </div>
          </>
        )}
      </Loaded>
      {query.error && <SaveCopyButton {...props} />}
    </Dialog>
  );
}

function Conflict(props: Props) {
  const [isOpen, setOpen] = useState(true);
  const review = (
    <Button small onClick={() => setOpen(true)}>
      Review
    </Button>
  );
  return (
    <>
      <Notice tone="danger" action={review}>
        This draft was changed elsewhere. Your changes stay in this browser until you choose a
        version.
      </Notice>
      {isOpen && <ConflictDialog {...props} onClose={() => setOpen(false)} />}
    </>
  );
}

export function SaveProblem(props: Props) {
  switch (props.state.status) {
    case "conflict":
      return <Conflict {...props} />;
    case "deleted":
      return (
        <Notice tone="danger" action={<SaveCopyButton {...props} />}>
          This draft was discarded elsewhere. Save your version before you leave this page.
        </Notice>
      );
    case "offline":
      return (
        <Notice tone="warning">
          The cluster is not responding. Your changes are kept in this browser, and are saved when
          it is back.
        </Notice>
      );
    case "refused":
      return <ErrorNotice error={props.state.error ?? null} retry={props.autosave.flush} />;
    default:
      return null;
  }
}
