{{- /* Validates values where the schema could not give a helpful message. Renders nothing. */}}
{{- $founders := int .Values.voters.founders }}
{{- $voters := int .Values.voters.replicas }}
{{- if and (gt $founders $voters) (gt $voters 1) }}
{{- fail (printf "\n\nvoters.founders is %d and voters.replicas is %d: the cluster would wait forever for founders that never start.\nSet voters.founders to %d for a new cluster, or to 0 for an existing one.\n" $founders $voters $voters) }}
{{- end }}
{{- range $field := list "cluster" "id" "data" "rpc" "http" "rpc_listen" "http_listen" "health_listen" "peers" "role" "join" "tls" "http_tls" "ca_key" "master_key" "admin_token_file" "oidc" "client_ca" "hub" "site" "network" "slots" "workers" "labels" "location" "auto_admit" }}
{{- if hasKey $.Values.settings $field }}
{{- fail (printf "\n\nsettings.%s is managed by the chart, which derives it from other values. Remove it from settings.\n" $field) }}
{{- end }}
{{- end }}
{{- range $of := list "voters" "workers" }}
{{- range $label := list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" }}
{{- if hasKey ((index $.Values $of).podLabels | default dict) $label }}
{{- fail (printf "\n\n%s.podLabels: %s is managed by the chart, which selects pods by it. Remove it.\n" $of $label) }}
{{- end }}
{{- end }}
{{- range $field := list "automountServiceAccountToken" "terminationGracePeriodSeconds" "shareProcessNamespace" "enableServiceLinks" "imagePullSecrets" "hostNetwork" "hostPID" "hostIPC" }}
{{- if hasKey (index $.Values $of).pod $field }}
{{- fail (printf "\n\n%s.pod.%s is managed by the chart. Remove it.\n" $of $field) }}
{{- end }}
{{- end }}
{{- end }}
{{- range .Values.env }}
{{- if or (and (hasPrefix "MOLECULE_" .name) (ne .name "MOLECULE_PROGRAMS")) (has .name (list "POD_NAME" "XDG_RUNTIME_DIR")) }}
{{- fail (printf "\n\nenv: %s would override a value that the chart sets. Remove it, and use `settings` for node configuration.\n" .name) }}
{{- end }}
{{- end }}
{{- if and .Values.authority.certManager .Values.authority.existingSecret }}
{{- fail "\n\nauthority.certManager and authority.existingSecret are mutually exclusive. Either name an existing Secret or let cert-manager create one.\n" }}
{{- end }}
{{- if and .Values.adminToken.sha256 .Values.adminToken.existingSecret }}
{{- fail "\n\nadminToken.sha256 and adminToken.existingSecret are mutually exclusive. Set only one of them.\n" }}
{{- end }}
{{- if and (or (.Values.oidc).clientId (.Values.oidc).adminGroup) (not .Values.oidc.issuer) }}
{{- fail "\n\noidc.issuer is missing: set it to the provider's issuer URL, or remove the other oidc values.\n" }}
{{- end }}
{{- $vault := .Values.vault | default dict }}
{{- if $vault.address }}
{{- if hasKey .Values.settings "vault" }}
{{- fail "\n\nvault.address and settings.vault are mutually exclusive. Move additional settings to vault.settings.\n" }}
{{- end }}
{{- if or (eq (empty $vault.kubernetesRole) (empty $vault.existingSecret)) (and $vault.kubernetesRole $vault.roleId) }}
{{- fail "\n\nvault needs exactly one login method. Set vault.kubernetesRole, or vault.roleId with vault.existingSecret, or only vault.existingSecret for a token.\n" }}
{{- end }}
{{- else if or $vault.kubernetesRole $vault.roleId $vault.existingSecret $vault.caConfigMap $vault.settings }}
{{- fail "\n\nvault.address is missing: set it to the server's URL, or remove the other vault values.\n" }}
{{- end }}
{{- if and .Values.monitoring.serviceMonitor .Values.settings.metrics_require_token (not .Values.monitoring.tokenSecret) }}
{{- fail "\n\nmonitoring.tokenSecret is missing: with settings.metrics_require_token, every scrape would be refused.\nName a Secret whose `token` is an API token with the permission metrics.read. You can create the Secret after the installation.\n" }}
{{- end }}
{{- range $protocol := list "mllp" "as2" }}
{{- if has (include "molecule.healthPort" $) (toStrings ((index $.Values $protocol | default dict).ports | default list)) }}
{{- fail (printf "\n\nworkers.healthPort is also in %s.ports. Set it to another port.\n" $protocol) }}
{{- end }}
{{- end }}
{{- range toStrings ((.Values.as2).ports | default list) }}
{{- if has . (toStrings (($.Values.mllp).ports | default list)) }}
{{- fail (printf "\n\nPort %s is in both as2.ports and mllp.ports. Give each listener its own port.\n" .) }}
{{- end }}
{{- end }}
{{- if .Values.settings.witness }}
{{- fail "\n\nsettings.witness would make every voter a witness. Remove it: the chart cannot create a witness.\n" }}
{{- end }}
{{- $hub := .Values.hub | default dict }}
{{- if and $hub.enabled (not $hub.public) (ne ($hub.service).type "ClusterIP") }}
{{- fail "\n\nhub.public is missing: set it to the addresses that sites dial, such as {hub.example.com:7444}.\nIf all sites run in this Kubernetes cluster, set hub.service.type to ClusterIP instead.\n" }}
{{- end }}
{{- $site := .Values.site | default dict }}
{{- if contains "@" ($site.proxy | default "") }}
{{- fail "\n\nsite.proxy contains a login. Put the URL in the key `proxy` of the Secret in site.tokenSecret instead.\n" }}
{{- end }}
{{- if and $site.proxy (not $site.tokenSecret) }}
{{- fail "\n\nsite.proxy needs site.tokenSecret. To enrol the site yourself, remove it and pass --proxy to `molecule site connect`.\n" }}
{{- end }}
{{- if and $site.tokenSecret (or .Values.adminToken.sha256 .Values.certificates.gatewaySecret) }}
{{- fail "\n\nsite.tokenSecret cannot be combined with adminToken.sha256 or certificates.gatewaySecret, because its Job needs the admin token and a certificate from the cluster CA.\nRemove it, and run `molecule site connect` yourself.\n" }}
{{- end }}
{{- $known := .Files.Lines "files/settings.txt" | rest | compact }}
{{- include "molecule.settings.check" (dict "known" $known "settings" .Values.settings "path" "" "origin" "settings.") }}
{{- range $section := list "backup" "oidc" "vault" "site" }}
{{- include "molecule.settings.check" (dict "known" $known "settings" (index $.Values $section | default dict).settings "path" (printf "%s." $section) "origin" (printf "%s.settings." $section)) }}
{{- end }}
{{- range $label, $_ := .Values.commonLabels }}
{{- if regexMatch "^(app.kubernetes.io/(name|instance|component|version|managed-by)|helm.sh/chart)$" $label }}
{{- fail (printf "\n\ncommonLabels: %s is managed by the chart. Remove it.\n" $label) }}
{{- end }}
{{- end }}
{{- if and (.Values.serviceAccount).annotations (not .Values.serviceAccount.create) }}
{{- fail "\n\nserviceAccount.annotations needs serviceAccount.create=true. Set it, or annotate your own account.\n" }}
{{- end }}
{{- if and .Values.settings.zone (ne (.Values.zoneFrom | default "none") "none") }}
{{- fail "\n\nzoneFrom and settings.zone are mutually exclusive. Set only one of them.\n" }}
{{- end }}
{{- $backup := .Values.backup | default dict }}
{{- $hasBackups := or $backup.to .Values.settings.backup }}
{{- if and $backup.to (hasKey .Values.settings "backup") }}
{{- fail "\n\nbackup.to and settings.backup are mutually exclusive. Move additional settings to backup.settings.\n" }}
{{- end }}
{{- if and (not $backup.to) (or $backup.existingSecret $backup.existingClaim $backup.settings) }}
{{- fail "\n\nbackup.to is missing: set it to the location of the backups, or remove the other backup values.\n" }}
{{- end }}
{{- if and $backup.required .Release.IsInstall (not $hasBackups) }}
{{- fail "\n\nbackup.to is missing: set it to the location of the backups, such as s3://BUCKET/PREFIX.\nTo install without backups, set backup.required=false.\n" }}
{{- end }}
{{- if and $backup.to (eq (hasPrefix "/" (toString $backup.to)) (empty $backup.existingClaim)) }}
{{- fail "\n\nbackup.to must be either a bucket, or a folder together with backup.existingClaim, a ReadWriteMany claim that the chart mounts there.\n" }}
{{- end }}
{{- $name := include "molecule.name" . }}
{{- $standby := .Values.standby | default dict }}
{{- $restore := include "molecule.restore" . }}
{{- if and (not $restore) (or (.Values.restore).until (.Values.restore).allowMissingLedger) }}
{{- fail "\n\nrestore.backup is missing: set it to `latest` or the name of a backup, or remove the other restore values.\n" }}
{{- end }}
{{- if $restore }}
{{- if not $hasBackups }}
{{- fail "\n\nrestore.backup needs backup.to, the location of the backups.\n" }}
{{- end }}
{{- if $standby.enabled }}
{{- fail "\n\nrestore.backup and standby.enabled are mutually exclusive: a standby gets its data from the active location.\n" }}
{{- end }}
{{- if eq (toString .Values.voters.updater) "false" }}
{{- fail "\n\nrestore.backup needs voters.updater, which records that the cluster exists. Without it, a pod that loses its volume could restore a second cluster.\n" }}
{{- end }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $hasRun := or ($installed.status).readyReplicas ((lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-state" $name)).data).formed }}
{{- if and $hasRun (ne $restore (dig "metadata" "annotations" "molecule/restore" "" $installed)) }}
{{- fail "\n\nrestore.backup applies only to a new installation, and this release already has a cluster.\nTo replace its data, uninstall the release, delete its volume claims, and install it with restore.backup.\n" }}
{{- end }}
{{- end }}
{{- $remote := $standby.remote | default dict }}
{{- if and (or $standby.enabled $remote.name $remote.domain) (not (and $remote.name $remote.domain)) }}
{{- fail "\n\nstandby.remote.name or standby.remote.domain is missing: set them so that NAME-0.DOMAIN is the first voter of the other location.\n" }}
{{- end }}
{{- if eq (toString $remote.name) $name }}
{{- fail (printf "\n\nstandby.remote.name is %s, like this release, but node names must be unique. Give the standby another release name or fullnameOverride.\n" $name) }}
{{- end }}
{{- if and $remote.name .Values.networkPolicy.enabled (not $remote.networks) }}
{{- fail "\n\nstandby.remote.networks is missing, so the network policy would block the other location. Set it, for example to [{ipBlock: {cidr: 10.20.0.0/16}}].\n" }}
{{- end }}
{{- if and $standby.enabled (not .Values.location) }}
{{- fail "\n\nlocation is missing: a standby needs another location than the active one, such as dc2.\n" }}
{{- end }}
{{- if and $standby.enabled (not (and .Values.authority.existingSecret .Values.masterKey.existingSecret (or .Values.adminToken.existingSecret .Values.adminToken.sha256))) }}
{{- fail "\n\nA standby needs the Secrets of the active location. Copy them, and set authority.existingSecret, masterKey.existingSecret and adminToken.existingSecret.\n" }}
{{- end }}
{{- if and (.Values.voters.service).enabled (not .Values.voters.domain) }}
{{- fail "\n\nvoters.domain is missing: set it to the DNS domain in which the voters' load balancers get their names.\n" }}
{{- end }}
