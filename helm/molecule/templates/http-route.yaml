{{- if (.Values.httpRoute).enabled }}
{{- $name := include "molecule.name" . }}
{{- $route := .Values.httpRoute }}
{{- $host := required "httpRoute.host is missing: set it to the host name that clients use" $route.host }}
{{- if not $route.parentRefs }}
{{- fail "httpRoute.parentRefs is empty: name the Gateway, such as [{name: public, namespace: gateways}]" }}
{{- end }}
{{- if not (or $route.caConfigMap .Values.certificates.gatewaySecret) }}
{{- fail "httpRoute.caConfigMap is missing: name a ConfigMap that will hold the cluster's CA certificate as ca.crt" }}
{{- end }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $name }}
  labels: {{- include "molecule.labels" . | nindent 4 }}
spec:
  parentRefs: {{- toYaml $route.parentRefs | nindent 4 }}
  hostnames: [{{ quote $host }}]
  rules:
    - backendRefs:
        - {name: {{ $name }}, port: {{ .Values.service.port }}}
      # No timeout, because the event stream and requests with `wait` stay open.
      timeouts: {request: 0s}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "molecule.labels" . | nindent 4 }}
spec:
  targetRefs:
    - {group: "", kind: Service, name: {{ $name }}, sectionName: https}
  validation:
    hostname: {{ quote $host }}
    {{- if $route.caConfigMap }}
    caCertificateRefs:
      - {group: "", kind: ConfigMap, name: {{ quote $route.caConfigMap }}}
    {{- else }}
    wellKnownCACertificates: System
    {{- end }}
{{- end }}
