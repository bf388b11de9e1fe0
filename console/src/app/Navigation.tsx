import { Link, useLocation } from "wouter";
import { SECTIONS, useListedPages } from "./sections";
import styles from "./Shell.module.css";

/** List the sections in which the user may open a page. */
export function Navigation({ location }: { location: string }) {
  const pages = useListedPages();
  const covers = (path?: string) =>
    path !== undefined && (location === path || location.startsWith(`${path}/`));
  const current = pages.find(({ path, alsoCovers }) => covers(path) || covers(alsoCovers));
  return (
    <nav aria-label="Main" className={styles.navigation}>
      {Object.entries(SECTIONS).map(([name, Icon]) => {
        const first = pages.find(({ section }) => section === name);
        if (!first) return null;
        return (
          <Link
            key={name}
            href={first.path}
            aria-current={current?.section === name ? "page" : undefined}
          >
            <Icon size={16} aria-hidden />
            {name}
          </Link>
        );
      })}
    </nav>
  );
}

/** Link to the pages of the current section. A detail page links to its parent instead. */
export function SectionPages() {
  const [location] = useLocation();
  const pages = useListedPages();
  const current = pages.find(({ path }) => path === location);
  const siblings = pages.filter(({ section }) => section === current?.section);
  if (siblings.length < 2) return null;
  return (
    <nav aria-label="Section" className={styles.pages}>
      {siblings.map(({ path, label }) => (
        <Link key={path} href={path} aria-current={path === location ? "page" : undefined}>
          {label}
        </Link>
      ))}
    </nav>
  );
}
