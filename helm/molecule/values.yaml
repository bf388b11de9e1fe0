# Each value is documented by the comment above it. The table in README.md is generated from this
# file.

# Name of the Molecule cluster. It is part of the certificates, so it cannot be changed later.
cluster: molecule
# Resource name to use instead of the one derived from the release and chart names.
fullnameOverride: ""
# DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local
# Listen on IPv6 as well as IPv4. Set it on IPv6 and dual-stack clusters.
ipv6: false
# Kubernetes labels for all resources and pods, except the volume claims.
commonLabels: {}
# Leave the user and group IDs to the platform, as OpenShift's default policy requires.
openShift: false
# Fields that replace those of every pod's security context, such as `runAsUser` and `fsGroup`.
podSecurityContext: {}
# Fields that replace those of the security context of the chart's containers.
containerSecurityContext: {}
# Source of each node's [`zone`](../../docs/operations/kubernetes.md#availability-zones): `none`,
# `node` (the label of its machine) or `podLabel`.
zoneFrom: none

serviceAccount:
  # Create a service account for the nodes.
  create: false
  # Name of the nodes' service account. Default: the resource name if the chart creates it.
  name: ""
  # Annotations of the created account, such as `eks.amazonaws.com/role-arn`.
  annotations: {}

image:
  # Repository of the container image.
  repository: molecule
  # Image tag. Default: the chart's `appVersion`.
  tag: ""
  # Image digest, such as `sha256:...`. Takes precedence over the tag.
  digest: ""
  # Image pull policy: `Always`, `IfNotPresent` or `Never`.
  pullPolicy: IfNotPresent
  # Secrets for pulling the image, such as `[{name: registry}]`.
  pullSecrets: []

# Additional configuration for every node, such as `timing`, `limits`, `retention` and `log_level`.
# Unknown names are rejected.
settings: {}
# Seconds that a stopping pod gives its executions to reach a point from which another node can
# resume them.
drainSeconds: 50

voters:
  # Number of voters: 1, 3 or 5. Three tolerate the loss of one voter, and five the loss of two.
  replicas: 3
  # Number of pods that [found a new cluster](../../docs/operations/kubernetes.md#cluster-formation).
  # It has no effect once the updater has seen a ready voter.
  founders: 3
  # Let a pod with an empty volume join without `molecule cluster admit`, and replace the lost
  # member of its name.
  autoAdmit: true
  # DNS domain in which both locations reach each voter as `POD.DOMAIN`. Set it at installation.
  # Default: the domain of the headless Service.
  domain: ""
  service:
    # Create a `LoadBalancer` Service for each voter, for a standby in another Kubernetes cluster.
    enabled: false
    # Annotations of these Services, such as those that select an internal load balancer.
    annotations: {}
  # Maximum number of concurrent executions per voter.
  slots: 128
  # Number of worker processes per voter; 0 starts them on demand.
  workers: 0
  # Node labels of the voters, which a process's `placement` can select.
  labels: {}
  resources:
    # Resource requests of each voter.
    requests: {cpu: 500m, memory: 1Gi}
    # Resource limits of each voter. Do not set a CPU limit, because throttling delays heartbeats.
    limits: {memory: 4Gi}
  storage:
    # Volume size per voter; each voter stores all data. To change it later, see [Expanding
    # volumes](../../docs/operations/kubernetes.md#expanding-volumes).
    size: 20Gi
    # Storage class of the volumes, which must honour `fsync`. Default: the Kubernetes default
    # class.
    className: ""
  # Whether voters must (`hard`) or should (`soft`) run on different machines.
  antiAffinity: hard
  # Additional pod spec fields for voters, such as `nodeSelector`, `tolerations` and
  # `priorityClassName`. Its `containers`, `initContainers` and `volumes` are added to the chart's.
  pod: {}
  # Annotations of the voter pods.
  annotations: {}
  # Kubernetes labels of the voter pods, such as `azure.workload.identity/use: "true"`.
  podLabels: {}
  # Run the pod that replaces voters during an
  # [upgrade](../../docs/operations/kubernetes.md#rolling-upgrade). If false, delete outdated voter
  # pods yourself, and set `founders` to 0 once the cluster runs.
  updater: true

workers:
  # Number of worker nodes, which run executions but do not vote or store state. Ignored when
  # autoscaling is enabled.
  replicas: 0
  # Maximum number of concurrent executions per worker node.
  slots: 128
  # Number of worker processes per worker node; 0 starts them on demand.
  workers: 0
  # Port of the worker nodes' [probes and metrics](../../docs/reference/metrics.md#worker-nodes).
  # Set it to 0 to turn both off.
  healthPort: 7480
  # Node labels of the worker nodes, which a process's `placement` can select.
  labels: {}
  resources:
    # Resource requests of each worker node.
    requests: {cpu: 500m, memory: 512Mi}
    # Resource limits of each worker node.
    limits: {memory: 4Gi}
  autoscaling:
    # Autoscaling mode: `none`, `cpu` (HorizontalPodAutoscaler) or `backlog` (KEDA, by pending
    # executions).
    by: none
    # Minimum number of worker nodes.
    min: 1
    # Maximum number of worker nodes.
    max: 10
    # With `cpu`: target CPU utilization, as a percentage of the request.
    cpuPercent: 70
    # With `backlog`: target number of pending executions per worker node.
    pendingPerNode: 200
    # With `backlog`: URL of the Prometheus server.
    prometheus: ""
  # Additional pod spec fields for worker nodes, such as `nodeSelector`, `tolerations` and
  # `priorityClassName`. Its `containers`, `initContainers` and `volumes` are added to the chart's.
  pod: {}
  # Annotations of the worker pods.
  annotations: {}
  # Kubernetes labels of the worker pods.
  podLabels: {}

# Environment variables for all nodes, such as `{name: SHOP_PASSWORD, valueFrom: {secretKeyRef:
# {...}}}`. `MOLECULE_*` names other than `MOLECULE_PROGRAMS` are rejected; use `settings` instead.
env: []
# Secrets and ConfigMaps to expose as environment variables on all nodes.
envFrom: []
# Additional volumes for all nodes.
volumes: []
# Additional volume mounts for all nodes.
volumeMounts: []

backup:
  # Location of the [backups](../../docs/operations/backup.md): `s3://BUCKET/PREFIX`, `gs://...`,
  # `az://...`, or the folder at which to mount `existingClaim`.
  to: ""
  # Secret with the object store's `credential`. Default: the pod's cloud identity.
  existingSecret: ""
  # ReadWriteMany volume claim for backups to a folder.
  existingClaim: ""
  # Additional `backup` settings, such as `every_ms`, `keep`, `region` and `access_key`.
  settings: {}
  # Reject a new installation that has no backup location.
  required: false
restore:
  # [Restore](../../docs/operations/kubernetes.md#backup-and-restore) a new installation from this
  # backup in `backup.to`: `latest`, or a file name.
  backup: ""
  # Replay the archived log up to this time, such as `"2026-01-31T12:00:00Z"`. Default: its end.
  until: ""
  # Restore even without the ledger of revocations and erasures.
  allowMissingLedger: false

# Name of this release's location. Default: `primary`.
location: ""
standby:
  # Join the cluster in `standby.remote` as its
  # [standby](../../docs/operations/kubernetes.md#standby-in-a-second-location) instead of founding
  # one. Keep the value after a switchover or promotion.
  enabled: false
  remote:
    # Name of the StatefulSet in the other location. Set `remote` in both releases.
    name: ""
    # DNS domain of the other location's voters.
    domain: ""
    # Number of voter pods in the other location.
    replicas: 3
    # The other location's pods and any load balancers, as the `from` and `to` of a NetworkPolicy.
    networks: []

authority:
  # Secret with the `tls.crt` and `tls.key` of the cluster's certificate authority (CA). Default:
  # generated on first install and retained.
  existingSecret: ""
  # Have cert-manager create the CA.
  certManager: false
  # Give voters the CA key, so that they can renew node certificates and admit machines outside
  # Kubernetes by join token. If false, restart all pods before two thirds of `certificates.days`
  # have passed.
  onVoters: true
certificates:
  # Validity in days of the certificates that a pod receives at start. They are renewed after two
  # thirds of that time.
  days: 365
  # Further host names and IP addresses for the certificates from the cluster CA, such as those of
  # a load balancer. The Service's names and the host of `httpRoute` or `ingress` are always included.
  extraNames: []
  # Secret with the `tls.crt` and `tls.key` for HTTPS, issued by a CA that clients trust. Default: a
  # certificate from the cluster CA.
  gatewaySecret: ""
  # ConfigMap with the `ca.crt` that issues client certificates for listeners with `auth: mtls`.
  # Their callers must reach the pods without a proxy that terminates TLS.
  clientCaConfigMap: ""
masterKey:
  # Secret with the `master.key` that encrypts stored credentials. Default: generated on first
  # install and retained.
  existingSecret: ""
adminToken:
  # Secret with `token.sha256`, the digest of the admin token. Default: generated on first install
  # and retained.
  existingSecret: ""
  # SHA-256 digest of the admin token (64 hex digits), as an alternative to a Secret.
  sha256: ""
  # Mount the Secret's `token` in the voters, so that `kubectl exec POD -- molecule ...` works
  # without `MOLECULE_TOKEN`. Anyone who may exec into a voter can then act as an administrator.
  onVoters: true
oidc:
  # Issuer URL of the OpenID Connect provider. Setting it enables [single
  # sign-on](../../docs/access/single-sign-on.md).
  issuer: ""
  # Client ID of Molecule at the provider.
  clientId: ""
  # Secret with the `client-secret`. Leave it empty for a public client.
  existingSecret: ""
  # Group of the first admins, whose members need no grant.
  adminGroup: ""
  # URL at which browsers reach the cluster. Default: `https://` and the host of
  # `httpRoute` or `ingress`.
  publicUrl: ""
  # ConfigMap with the `ca.crt` of the provider's CA, if the image does not trust that CA.
  caConfigMap: ""
  # Additional `oidc` settings, such as `username_claim`, `groups_claim`, `scopes` and `audience`.
  settings: {}
vault:
  # URL of [Vault or OpenBao](../../docs/access/vault.md). Setting it requires one login method.
  address: ""
  # Role for a Kubernetes login as the nodes' service account.
  kubernetesRole: ""
  # Audience of the service account token for a Kubernetes login. The role must accept it.
  audience: vault
  # Role ID for an AppRole login.
  roleId: ""
  # Secret with the AppRole's `secret-id` or, without `roleId`, with a Vault `token`.
  existingSecret: ""
  # ConfigMap with the `ca.crt` of Vault's CA, if the image does not trust that CA.
  caConfigMap: ""
  # Additional `vault` settings, such as `namespace`, `kv_mount` and `transit_key`.
  settings: {}

service:
  # Service type: `ClusterIP`, `NodePort` or `LoadBalancer`.
  type: ClusterIP
  # HTTPS port of the Service.
  port: 443
  # Annotations of the Service, such as those for a cloud load balancer.
  annotations: {}
httpRoute:
  # Publish the nodes through the Gateway API (v1.4 or newer), with an HTTPRoute and a
  # BackendTLSPolicy.
  enabled: false
  # The Gateways that the route attaches to, such as `[{name: public, namespace: gateways}]`.
  parentRefs: []
  # Host name that clients use.
  host: ""
  # ConfigMap whose `ca.crt` verifies the nodes. It may be empty if `certificates.gatewaySecret`
  # comes from a public CA.
  caConfigMap: ""
ingress:
  # Create an Ingress instead of `httpRoute`. The nodes accept only HTTPS.
  enabled: false
  # Ingress class name. The default is that of ingress-nginx, which is retired, so set another.
  className: nginx
  # Host name that clients use.
  host: ""
  # Secret with the TLS certificate for `ingress.host`.
  tlsSecret: ""
  # Annotations of the Ingress. They must make the controller use HTTPS to reach the gateways.
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS
mllp:
  # Ports of [MLLP listeners](../../docs/connectors/mllp.md#failover) to publish through the
  # Service `NAME-mllp`, such as `[2575]`. A change restarts the nodes.
  ports: []
  service:
    # Type of the Service: `ClusterIP`, `NodePort` or `LoadBalancer`.
    type: ClusterIP
    # Annotations of the Service, such as those for a load balancer that checks each pod's port.
    annotations: {}
  # Sources that may reach these ports, as the `from` of a NetworkPolicy. Empty allows all.
  sources: []
as2:
  # Ports of [AS2 listeners](../../docs/connectors/as2.md) to publish through the
  # Service `NAME-as2`, such as `[4080]`. A change restarts the nodes.
  ports: []
  service:
    # Type of the Service: `ClusterIP`, `NodePort` or `LoadBalancer`.
    type: ClusterIP
    # Annotations of the Service, such as those for a load balancer that checks each pod's port.
    annotations: {}
  # Sources that may reach these ports, as the `from` of a NetworkPolicy. Empty allows all.
  sources: []
networkPolicy:
  # Create a NetworkPolicy that lets only Molecule pods reach the internal port.
  enabled: true
  # Sources that may reach the HTTPS and health ports, as the `from` of a NetworkPolicy.
  # Empty allows all.
  clients: []
  # Destinations that nodes may reach besides each other and DNS, as the `egress` of a
  # NetworkPolicy. Empty allows all.
  egress: []

hub:
  # Make the cluster a [hub](../../docs/hybrid/README.md), which accepts links from sites.
  enabled: false
  # Addresses that sites dial, such as `[hub.example.com:7444]`. Required for a `NodePort` or
  # `LoadBalancer` Service. Default: the Service's name inside Kubernetes.
  public: []
  service:
    # Type of the Service `NAME-link`: `ClusterIP`, `NodePort` or `LoadBalancer`.
    type: LoadBalancer
    # Link port of the Service.
    port: 7444
    # Node port of the Service. With 0, Kubernetes chooses one.
    nodePort: 0
    # Annotations of the Service. Its load balancer must pass TCP through without terminating TLS.
    annotations: {}
  # Sources that may reach the link port, as the `from` of a NetworkPolicy. Empty allows all.
  sources: []
site:
  # Secret with the `token` from `molecule site add`. A Job enrols the cluster with it.
  tokenSecret: ""
  # HTTP CONNECT proxy that the Job sets for the link, or `none`. Put a URL with a password in the
  # Secret's `proxy` instead. Default: the voters' `HTTPS_PROXY`.
  proxy: ""
  # The hub or proxy, as the `egress` of a NetworkPolicy. Added to `networkPolicy.egress` if that
  # restricts egress.
  egress: []
  # [What the hub may see](../../docs/hybrid/residency.md) besides metadata: `business_keys`,
  # `error_messages`, `logs` and `payloads`.
  share: []
  # Patterns of the environments that the hub may see and deploy to.
  environments: ["*"]
  # Let the hub relay changes, such as retrying, cancelling and pausing.
  allowControl: true
  # Sites to which processes may [send events](../../docs/hybrid/events.md). `hub` is the hub.
  sendTo: []
  # Listeners that callers may [reach through the hub](../../docs/hybrid/requests.md), as patterns of
  # `ENVIRONMENT/PROCESS`.
  listeners: []
  # Additional `site` settings, such as `keepalive_ms`.
  settings: {}
probes:
  # [Probe](../../docs/hybrid/network.md) the destinations of deployed processes from every node.
  automatic: true
  # Seconds between probes.
  intervalSeconds: 300
  # Round-trip time in milliseconds above which `apply --plan` reports a destination as far away.
  farLatencyMs: 50

monitoring:
  # Create a ServiceMonitor for the Prometheus Operator, and a PodMonitor for worker nodes.
  serviceMonitor: false
  # Secret with the API `token` that the ServiceMonitor sends. Required with
  # `settings.metrics_require_token`.
  tokenSecret: ""
  # Create a PrometheusRule with the alerts in `files/`.
  rules: false
  # Names of alerts to leave out of the PrometheusRule, such as `[QuorumAtRisk]`.
  excludeRules: []
  # If the Prometheus Operator is not installed, skip its resources with a warning instead of failing.
  onlyWithOperator: false
  # Create a ConfigMap for each Grafana dashboard in `dashboards/`.
  dashboards: false
  # Labels by which Prometheus and Grafana discover the monitoring resources.
  labels: {}
  # Metrics scrape interval.
  interval: 15s
