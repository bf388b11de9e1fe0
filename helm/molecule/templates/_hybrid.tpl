{{/* The `hub` settings of a voter. Arguments: `root`, and the voter's DNS name as `host`. */}}
{{- define "molecule.settings.hub" -}}
{{- $hub := .root.Values.hub -}}
{{- $service := printf "%s-link.%s.svc.%s:%d" (include "molecule.name" .root) .root.Release.Namespace .root.Values.clusterDomain (int $hub.service.port) -}}
address: "{{ .host }}:7444"
listen: "{{ ternary "[::]" "0.0.0.0" (.root.Values.ipv6 | default false) }}:7444"
public: {{ $hub.public | default (list $service) | toJson }}
{{- end }}

{{/* The next two templates omit default values. */}}

{{/* The `site` settings. Argument: the `site` values. */}}
{{- define "molecule.settings.site" -}}
{{- with .share }}
share: {{ toJson . }}
{{- end }}
{{- if and (hasKey . "environments") (ne (toJson .environments) `["*"]`) }}
environments: {{ toJson .environments }}
{{- end }}
{{- if eq (toString .allowControl) "false" }}
allow_control: false
{{- end }}
{{- with .sendTo }}
send_to: {{ toJson . }}
{{- end }}
{{- with .listeners }}
listeners: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The `network` settings. Argument: the `probes` values. */}}
{{- define "molecule.settings.network" -}}
{{- if eq (toString .automatic) "false" }}
automatic_probes: false
{{- end }}
{{- if ne (int (.intervalSeconds | default 300)) 300 }}
probe_interval_ms: {{ mul .intervalSeconds 1000 }}
{{- end }}
{{- if ne (int (.farLatencyMs | default 50)) 50 }}
far_latency_ms: {{ int .farLatencyMs }}
{{- end }}
{{- end }}

{{/* Pod template of the Job that enrols a site. */}}
{{- define "molecule.enrol.pod" -}}
metadata:
  labels: {{- include "molecule.pod.labels" (dict "root" . "component" "enrol") | nindent 4 }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- include "molecule.pod.auxiliary" . | nindent 2 }}
  containers:
    - name: enrol
      image: {{ include "molecule.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      workingDir: /tmp
      command:
        - sh
        - -c
        - printf '%s\n' "$SITE_TOKEN" "${SECRET_PROXY:-$PROXY}" | grep . | molecule site connect - --proxy -
      env:
        - {name: MOLECULE_URL, value: "https://{{ include "molecule.name" . }}.{{ .Release.Namespace }}.svc:{{ .Values.service.port }}"}
        - {name: MOLECULE_CA, value: /etc/molecule-secrets/ca/ca.pem}
        - {name: MOLECULE_TOKEN, valueFrom: {secretKeyRef: {name: {{ include "molecule.secret.adminToken" . | quote }}, key: token}}}
        - {name: SITE_TOKEN, valueFrom: {secretKeyRef: {name: {{ quote .Values.site.tokenSecret }}, key: token}}}
        - {name: SECRET_PROXY, valueFrom: {secretKeyRef: {name: {{ quote .Values.site.tokenSecret }}, key: proxy, optional: true}}}
        - {name: PROXY, value: {{ .Values.site.proxy | default "auto" | quote }}}
      securityContext: {{- include "molecule.container.security" . | nindent 8 }}
      resources:
        requests: {cpu: 50m, memory: 128Mi}
        limits: {memory: 512Mi}
      volumeMounts:
        - {name: ca, mountPath: /etc/molecule-secrets/ca, readOnly: true}
        - {name: tmp, mountPath: /tmp}
  volumes:
    - name: ca
      secret:
        secretName: {{ include "molecule.secret.authority" . }}
        defaultMode: 0440
        items: [{key: tls.crt, path: ca.pem}]
    - {name: tmp, emptyDir: {}}
{{- end }}
