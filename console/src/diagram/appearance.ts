/** Choose the icon, colour and captions of steps and triggers. */

import {
  ArrowDownUp,
  Box,
  Braces,
  CalendarClock,
  CircleAlert,
  CircleStop,
  Cloud,
  Combine,
  CornerDownLeft,
  Database,
  FileText,
  Funnel,
  GitBranch,
  GitCompare,
  GitFork,
  Globe,
  Hourglass,
  KeyRound,
  Layers,
  LifeBuoy,
  ListChecks,
  Mail,
  MessageSquareText,
  Play,
  Radio,
  Repeat,
  Reply,
  Scissors,
  Shield,
  Shuffle,
  Sigma,
  Split,
  Table2,
  UserCheck,
  Workflow,
} from "lucide-react";
import type { LucideIcon } from "lucide-react";
import type { Fields } from "@/process/document";
import type { StepList } from "@/process/model";
import type { Tone } from "@/ui/Badge";

export interface Appearance {
  icon: LucideIcon;
  tone: Tone;
}

/** Icons by type, or by the part of a type before the dot. */
const ICONS: [Tone, Record<string, LucideIcon>][] = [
  [
    "info",
    {
      http: Globe,
      sql: Database,
      file: FileText,
      ftp: FileText,
      sftp: FileText,
      object: Cloud,
      mail: Mail,
      amqp: Radio,
      kafka: Radio,
      mqtt: Radio,
      nats: Radio,
      redis: Radio,
      respond: Reply,
      queue: Layers,
      table: Table2,
      cache: Table2,
      notify: MessageSquareText,
    },
  ],
  [
    "accent",
    {
      map: Shuffle,
      set: Braces,
      script: Braces,
      message: MessageSquareText,
      filter: Funnel,
      dedup: Funnel,
      sort: ArrowDownUp,
      split: Scissors,
      combine: Combine,
      join: Combine,
      collect: Combine,
      lookup: Table2,
      aggregate: Sigma,
      "sql.transform": Sigma,
      diff: GitCompare,
      data: KeyRound,
      validate: ListChecks,
      assert: ListChecks,
    },
  ],
  [
    "neutral",
    {
      decision: Split,
      route: GitFork,
      branch: GitBranch,
      parallel: GitFork,
      foreach: Repeat,
      repeat: Repeat,
      try: LifeBuoy,
      guard: Shield,
      call: Workflow,
      called: Workflow,
      dispatch: Workflow,
      process: Workflow,
      wait: Hourglass,
      await: Hourglass,
      approval: UserCheck,
      raise: CircleAlert,
      stop: CircleStop,
      return: CornerDownLeft,
      log: MessageSquareText,
      schedule: CalendarClock,
      manual: Play,
    },
  ],
];
const APPEARANCES = new Map(
  ICONS.flatMap(([tone, icons]) =>
    Object.entries(icons).map(([type, icon]) => [type, { icon, tone }] as const),
  ),
);
const OTHER: Appearance = { icon: Box, tone: "info" };

export function appearanceOf(type: string): Appearance {
  return APPEARANCES.get(type) ?? APPEARANCES.get(type.split(".")[0]!) ?? OTHER;
}

function brief(value: unknown): string {
  if (Array.isArray(value)) return value.map(brief).join(", ");
  return value == null || typeof value === "object" ? "" : String(value);
}

const DETAILS = "connection if until process queue table signal cron every path by status format";

/** Return the one setting that says most about a step or trigger, such as its connection. */
export function detailOf(fields: Fields): string {
  return (
    DETAILS.split(" ")
      .map((name) => brief(fields[name]))
      .find(Boolean) ?? ""
  );
}

export function captionOf(list: StepList): string {
  const { settings } = list;
  const condition = brief(settings.if ?? settings.is ?? settings.errors);
  return condition ? `${list.name}: ${condition}` : list.name;
}

const ONCE_TYPES = /^(sql\.(execute|insert|call)|mail\.send|.+\.publish)$/;

/** Predict whether a step has the effect class `once`, from its fields and the built-in defaults. */
export function runsOnce(fields: Fields): boolean {
  if (fields.exactly_once === true || fields.target_honours_key === true) return false;
  if (fields.effect) return fields.effect === "once";
  if (fields.type === "http.request") return /^(POST|PATCH)$/.test(brief(fields.method));
  return ONCE_TYPES.test(brief(fields.type));
}
