import { LogOut, Monitor, Moon, Sun } from "lucide-react";
import { useRef, useState } from "react";
import type { ReactNode } from "react";
import { Link, useLocation } from "wouter";
import { request } from "@/api/client";
import { SITE } from "@/api/site";
import { IconButton, toast } from "@/ui";
import { usePageScroll } from "@/ui/history";
import { forgetDrafts } from "./forgetting";
import { confirmLeaving } from "./LeaveGuard";
import { LiveIndicator, OutOfDateNotice, useLiveStatus } from "./LiveIndicator";
import { Navigation } from "./Navigation";
import { SearchBox } from "./search/SearchBox";
import { useCaller } from "./session";
import styles from "./Shell.module.css";
import { applyTheme, savedTheme } from "./theme";

const THEMES = {
  system: { icon: Monitor, next: "light" },
  light: { icon: Sun, next: "dark" },
  dark: { icon: Moon, next: "system" },
} as const;

export function Shell({ children }: { children: ReactNode }) {
  const [location] = useLocation();
  const status = useLiveStatus();
  const main = useRef<HTMLElement>(null);
  usePageScroll(main, location);
  return (
    <div className={styles.shell}>
      <header className={styles.sidebar}>
        <a className={styles.skip} href="#main">
          Skip to content
        </a>
        <Link href="/" className={styles.brand}>
          <img src="/favicon.svg" alt="" width={24} height={24} />
          <span className="truncate">{SITE || "Molecule"}</span>
        </Link>
        <SearchBox />
        <Navigation location={location} />
        <LiveIndicator status={status} />
        <Account />
      </header>
      <main id="main" ref={main} tabIndex={-1} className={styles.main}>
        {status === "reconnecting" && <OutOfDateNotice />}
        {children}
      </main>
    </div>
  );
}

function Account() {
  const caller = useCaller();
  const [theme, setTheme] = useState(savedTheme);
  const { icon, next } = THEMES[theme];
  const signOut = () =>
    request("post", "/auth/logout").then(
      () => {
        forgetDrafts();
        sessionStorage.clear();
        location.assign("/");
      },
      (error: Error) => toast(error.message, "danger"),
    );
  return (
    <div className={styles.account}>
      <span className="truncate" title={caller.subject}>
        {caller.name}
      </span>
      <IconButton
        icon={icon}
        label={`Theme: ${theme}. Switch to ${next}`}
        onClick={() => {
          applyTheme(next);
          setTheme(next);
        }}
      />
      {caller.session && (
        <IconButton icon={LogOut} label="Sign out" onClick={() => confirmLeaving(signOut)} />
      )}
    </div>
  );
}
