import { Link } from "wouter";
import { Badge, Card } from "@/ui";
import { nodeHealth, nodeRole } from "../cluster/health";
import type { Cluster } from "../cluster/health";
import { Load } from "../cluster/Load";
import styles from "./Overview.module.css";

export function Nodes({ cluster }: { cluster: Cluster }) {
  return (
    <Card title="Nodes" actions={<Link href="/cluster">Watch the cluster live</Link>}>
      <div className={styles.nodes}>
        {cluster.nodes.map((node) => {
          const { label, tone } = nodeHealth(node);
          return (
            <div key={node.id}>
              <div className="row spread">
                <span>
                  <strong>{node.id}</strong> <small>{nodeRole(node, cluster)}</small>
                </span>
                <Badge tone={tone}>{label}</Badge>
              </div>
              <Load node={node} />
            </div>
          );
        })}
      </div>
    </Card>
  );
}
