import { useQuery } from "@tanstack/react-query";
import { Compass, Lock } from "lucide-react";
import { lazy, Suspense, useEffect } from "react";
import { Route, Switch, useLocation } from "wouter";
import { whyDenied } from "@/api/permissions";
import { CALLER_KEY } from "@/api/queries";
import { SITE } from "@/api/site";
import { EmptyState, LinkButton, Loaded, Loading, Page, Toasts } from "@/ui";
import { ErrorBoundary } from "./ErrorBoundary";
import { accessOf } from "./forgetting";
import { LeaveGuard } from "./LeaveGuard";
import { SectionPages } from "./Navigation";
import { PAGES } from "./pages";
import type { PageDefinition } from "./pages";
import { RecoveryCodes, useRecoveryCodes } from "./RecoveryCodes";
import { CallerContext, loadCaller, reportActivity, useCaller, useCan } from "./session";
import { Shell } from "./Shell";
import { SignIn } from "./SignIn";

const Frame = SITE ? lazy(() => import("./SiteFrame")) : Shell;
const STANDALONE = PAGES.filter(({ isStandalone }) => isStandalone);

export function App() {
  const query = useQuery({ queryKey: CALLER_KEY, queryFn: loadCaller });
  const hasSession = !!query.data?.session;
  useEffect(() => (hasSession ? reportActivity() : undefined), [hasSession]);
  const recoveryCodes = useRecoveryCodes();
  if (recoveryCodes) return <RecoveryCodes codes={recoveryCodes} />;
  if (query.data === undefined) {
    return (
      <main className="centered">
        <Loaded query={query}>{() => null}</Loaded>
      </main>
    );
  }
  if (query.data === null) {
    return (
      <>
        <SignIn />
        <Toasts />
      </>
    );
  }
  // The key discards the state of all components, such as a revealed payload.
  return (
    <CallerContext key={accessOf(query.data)} value={query.data}>
      <Suspense>
        <Switch>
          {STANDALONE.map(({ path }) => (
            <Route key={path} path={path}>
              <main>
                <CurrentPage />
              </main>
            </Route>
          ))}
          <Route>
            <Frame>
              <SectionPages />
              <CurrentPage />
            </Frame>
          </Route>
        </Switch>
      </Suspense>
      <LeaveGuard />
      <Toasts />
    </CallerContext>
  );
}

function CurrentPage() {
  const [location] = useLocation();
  return (
    <ErrorBoundary key={location}>
      <Suspense fallback={<Loading />}>
        <Switch>
          {PAGES.map((page) => (
            <Route key={page.path} path={page.path}>
              <Permitted page={page} />
            </Route>
          ))}
          <Route>
            <Page title="Page not found">
              <EmptyState
                icon={Compass}
                title="There is nothing at this address"
                action={<LinkButton href="/">Go to the overview</LinkButton>}
              >
                {SITE
                  ? "A hub shows only the monitoring pages of a site. Choose one from the navigation."
                  : "Check the address, or choose a page from the navigation."}
              </EmptyState>
            </Page>
          </Route>
        </Switch>
      </Suspense>
    </ErrorBoundary>
  );
}

function Permitted({ page }: { page: PageDefinition }) {
  const can = useCan();
  const caller = useCaller();
  const need = page.permission ? { permission: page.permission, anywhere: true } : null;
  if (!need || can(need)) return <page.component />;
  return (
    <Page title={page.navigation?.label ?? "No access"}>
      <EmptyState icon={Lock} title="You cannot open this page">
        {whyDenied(caller, need)}
      </EmptyState>
    </Page>
  );
}
