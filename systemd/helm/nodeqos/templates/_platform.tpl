{{/* The stated platform. If no path is stated either, the one that the API server's version names; that of AKS names none. */}}
{{- define "nodeqos.platform" }}
  {{- $named := ternary (regexFind "eks|gke|k3s|rke2" .Capabilities.KubeVersion.Version) "" (empty .Values.kubeletConfig) }}
  {{- .Values.platform | default $named | default "kubeadm" }}
{{- end }}

{{/*
The hostPath of the kubelet's file and of its drop-ins, as JSON; config/kubelet/platforms.ts has the same paths. Their parent
directories hold credentials. A platform's path is not required to exist, or the pod would wait for it without a word: it comes
up empty, and the agent says which value to set. On AKS that is the normal case, so there it must not become a directory.
*/}}
{{- define "nodeqos.kubeletPaths" }}
  {{- $kubeadm := "/var/lib/kubelet/config.yaml" }}
  {{- $paths := get (dict
    "kubeadm" (dict "file" (dict "path" $kubeadm))
    "eks" (dict "file" (dict "path" "/etc/kubernetes/kubelet/config.json") "dropIns" (dict "path" "/etc/kubernetes/kubelet/config.json.d"))
    "gke" (dict "file" (dict "path" "/home/kubernetes/kubelet-config.yaml"))
    "aks" (dict "file" (dict "path" "/etc/default/kubeletconfig.json" "type" "FileOrCreate"))
    "k3s" (dict "dropIns" (dict "path" "/var/lib/rancher/k3s/agent/etc/kubelet.conf.d"))
    "rke2" (dict "dropIns" (dict "path" "/var/lib/rancher/rke2/agent/etc/kubelet.conf.d"))
    "other" (dict)
  ) (include "nodeqos.platform" .) }}
  {{- /* The path of kubeadm was the default of 0.2.0, which --reuse-values keeps. */}}
  {{- if ne (.Values.kubeletConfig | default $kubeadm) $kubeadm }}
    {{- $_ := set $paths "file" (dict "path" .Values.kubeletConfig "type" "File") }}
  {{- end }}
  {{- with .Values.kubeletConfigDir }}
    {{- $_ := set $paths "dropIns" (dict "path" . "type" "Directory") }}
  {{- end }}
  {{- toJson $paths }}
{{- end }}
