/** The templates that the console offers. Each `id` names a repository folder beside this file. */

import {
  ArrowLeftRight,
  CloudDownload,
  CloudUpload,
  Copy,
  Database,
  FileSpreadsheet,
  FileUp,
  FolderDown,
  FolderInput,
  Forward,
  Layers,
  Paperclip,
  Radio,
  RefreshCw,
  Search,
  ShoppingCart,
  Table2,
  UserCheck,
  Webhook,
} from "lucide-react";
import type { LucideIcon } from "lucide-react";

export interface Template {
  id: string;
  title: string;
  icon: LucideIcon;
  summary: string;
  /** Whether the overview of an empty cluster shows the template. */
  isFeatured?: boolean;
  /** Whether an operation of an OpenAPI file can replace the template's paged read. */
  takesOperation?: boolean;
  /** Whether the only step is a sync, whose connections can be of any type that has a side. */
  isSync?: boolean;
  /** Whether the template becomes a one-way sync if its API is an application. */
  syncsToApplication?: boolean;
  /** Whether the template creates records if its API is an application. */
  createsRecords?: boolean;
  /** Whether an application's webhook can replace the settings of the template's listener. */
  takesSender?: boolean;
}

/** A flow of several processes, which the server renders and a page of its own sets up. */
export const ORDER_TO_CASH: Template = {
  id: "order-to-cash",
  title: "Shop and ERP",
  icon: ShoppingCart,
  summary: "Order to cash: orders, invoices, refunds, prices and stock.",
};

export const TEMPLATES: readonly Template[] = [
  {
    id: "order-webhook",
    title: "Webhook to REST API",
    icon: Webhook,
    summary: "Pass each request on to an API or an application.",
    createsRecords: true,
    takesSender: true,
    isFeatured: true,
  },
  {
    id: "csv-to-database",
    title: "CSV file to database",
    icon: Table2,
    summary: "Load a file every night. Bad rows go to an error file.",
    isFeatured: true,
  },
  {
    id: "api-to-excel",
    title: "Paged API to Excel",
    icon: FileSpreadsheet,
    summary: "Write all pages to one file. Can start from OpenAPI.",
    isFeatured: true,
    takesOperation: true,
  },
  {
    id: "application-sync",
    title: "Sync two applications",
    icon: RefreshCw,
    summary: "Keep records the same in both, one way or both ways.",
    isFeatured: true,
    isSync: true,
  },
  {
    id: "webhook-to-database",
    title: "Webhook to database",
    icon: Database,
    summary: "Check each request, and store it as a row.",
    takesSender: true,
  },
  {
    id: "lookup-api",
    title: "Lookup API",
    icon: Search,
    summary: "Serve one database row by its ID, or respond with 404.",
  },
  {
    id: "api-to-database",
    title: "Paged API to database",
    icon: CloudDownload,
    summary: "Copy a list, or only its changes, into a table every hour.",
  },
  {
    id: "database-to-api",
    title: "Database to REST API",
    icon: CloudUpload,
    summary: "Send rows every night. Bad rows become dead letters.",
    syncsToApplication: true,
  },
  {
    id: "database-copy",
    title: "Database to database",
    icon: Copy,
    summary: "Copy new and changed rows every 15 minutes.",
  },
  {
    id: "replicate-tables",
    title: "Replicate tables",
    icon: Layers,
    summary: "Keep a Delta Lake copy of all tables of a database.",
  },
  {
    id: "folder-to-database",
    title: "Watched folder to database",
    icon: FolderDown,
    summary: "Load each new CSV or Excel file. Bad rows wait to be corrected.",
  },
  {
    id: "folder-to-api",
    title: "Watched folder to REST API",
    icon: FolderInput,
    summary: "Send each row of a new CSV file, and archive the file.",
    createsRecords: true,
  },
  {
    id: "database-to-sftp",
    title: "Database report to SFTP",
    icon: FileUp,
    summary: "Upload totals as one CSV file every morning.",
  },
  {
    id: "email-attachments",
    title: "Email attachments to folder",
    icon: Paperclip,
    summary: "Save the files of each new email.",
  },
  {
    id: "kafka-to-database",
    title: "Kafka to database",
    icon: Radio,
    summary: "Keep the latest message of each key in a table.",
  },
  {
    id: "price-quote",
    title: "Request-response",
    icon: ArrowLeftRight,
    summary: "Serve an endpoint that asks another service.",
  },
  {
    id: "customer-sync",
    title: "Forward change events",
    icon: Forward,
    summary: "Send the record in each event to another system.",
  },
  {
    id: "refund-approval",
    title: "Approval before payment",
    icon: UserCheck,
    summary: "Pay large refunds only after a person approves.",
  },
];
