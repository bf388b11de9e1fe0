import { useCan } from "@/app/session";
import { EnvironmentSelect } from "./EnvironmentSelect";
import { useUrlState } from "./useUrlState";

/** Choose the `environment` in the URL, if the user may list environments. */
export function EnvironmentFilter() {
  const can = useCan();
  const [environment, setEnvironment] = useUrlState("environment");
  if (!can({ permission: "environment.list", anywhere: true })) return null;
  return <EnvironmentSelect allowsAll value={environment} onChange={setEnvironment} />;
}
