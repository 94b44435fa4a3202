{{- $hasEnforcer := false }}
{{- range include "nodeqos.agents" . | fromJsonArray }}{{ $hasEnforcer = or $hasEnforcer .enforces }}{{ end }}
{{- if and .Values.ownNode $hasEnforcer }}
{{- $accounts := "[^:]+:nodeqos(-enforce)?" }}
{{- if .Values.pools }}
  {{- /* An account such as nodeqos-ci in another namespace may belong to anyone. */}}
  {{- $accounts = printf "%s:(%s)" .Release.Namespace (include "nodeqos.agentNames" . | fromJsonArray | join "|") }}
{{- end }}
{{- if semverCompare "<1.30.0-0" .Capabilities.KubeVersion.Version }}
{{- fail "ownNode needs Kubernetes 1.30; with ownNode=false, each agent's permissions are cluster-wide" }}
{{- end }}
# Every write must be about the node that the token names.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: nodeqos-own-node
  {{- include "nodeqos.labels" (list .) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [nodes, nodes/status, pods/status]
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [DELETE]
        resources: [pods]
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [events]
  matchConditions:
    - name: is-agent
      expression: request.userInfo.username.matches('^system:serviceaccount:{{ $accounts }}$')
  variables:
    - name: node
      expression: request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([''])[0]
  validations:
    - expression: variables.node != ''
      message: the token names no node; use the token of the agent's own pod
      reason: Forbidden
    - expression: request.kind.kind != 'Node' || request.name == variables.node
      message: an agent may change only its own Node
      reason: Forbidden
    - expression: request.kind.kind != 'Pod' || dyn(oldObject).spec.?nodeName.orValue('') == variables.node
      message: an agent may delete only the pods of its own node, and mark no others
      reason: Forbidden
    - expression: >-
        request.kind.kind != 'Event' ||
        [dyn(object), dyn(oldObject)].all(event, event == null ||
        (event.?source.?host.orValue('') == variables.node && event.?source.?component.orValue('') == 'nodeqos'))
      message: an agent may write only its own Events
      reason: Forbidden
    # The label puts it under nodeqos-own-pods.
    - expression: >-
        request.kind.kind != 'Eviction' ||
        object.metadata.?labels[?'app.kubernetes.io/managed-by'].orValue('') == 'nodeqos'
      message: an agent's evictions must be labelled app.kubernetes.io/managed-by=nodeqos; upgrade its image
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: nodeqos-own-node
  {{- include "nodeqos.labels" (list .) }}
spec:
  policyName: nodeqos-own-node
  validationActions: [Deny]
---
# An Eviction does not name the pod's node, so the pods of its namespace are the parameters. That costs one evaluation per pod;
# the selector spares everyone else's evictions.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: nodeqos-own-pods
  {{- include "nodeqos.labels" (list .) }}
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: Pod
  matchConstraints:
    objectSelector:
      matchLabels:
        app.kubernetes.io/managed-by: nodeqos
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
  matchConditions:
    - name: is-agent
      expression: request.userInfo.username.matches('^system:serviceaccount:{{ $accounts }}$')
    # Skipping the other pods here is several times cheaper than in the validation.
    - name: is-evicted-pod
      expression: params.metadata.name == request.name
  variables:
    - name: node
      expression: request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([''])[0]
  validations:
    - expression: params.spec.?nodeName.orValue('') == variables.node
      message: an agent may evict only the pods of its own node
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: nodeqos-own-pods
  {{- include "nodeqos.labels" (list .) }}
spec:
  policyName: nodeqos-own-pods
  validationActions: [Deny]
  paramRef:
    selector: {}
    # A pod that is already gone must yield 404.
    parameterNotFoundAction: Allow
---
# Labels and other taints stay out of reach: they decide which pods are scheduled to the node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: nodeqos-own-fields
  {{- include "nodeqos.labels" (list .) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [nodes, nodes/status, pods/status]
  matchConditions:
    - name: is-agent
      expression: request.userInfo.username.matches('^system:serviceaccount:{{ $accounts }}$')
  variables:
    # Comparing in both directions catches additions and removals.
    - name: pairs
      expression: "[[dyn(object), dyn(oldObject)], [dyn(oldObject), dyn(object)]]"
  validations:
    - expression: >-
        variables.pairs.all(pair, ['metadata', 'spec', 'status'].all(part, pair[0][part].all(field,
        field in ['managedFields', 'resourceVersion', 'taints', 'conditions'] ||
        (field in pair[1][part] && pair[0][part][field] == pair[1][part][field]))))
      message: an agent may change only the taints and conditions of a Node, and the conditions of a pod
      reason: Forbidden
    - expression: >-
        variables.pairs.all(pair, pair[0].spec.?taints.orValue([]).all(taint,
        (taint.key.startsWith('nodeqos.dev/') && taint.effect != 'NoExecute') ||
        taint in pair[1].spec.?taints.orValue([])))
      message: an agent may change only NoSchedule taints and PreferNoSchedule taints under nodeqos.dev/
      reason: Forbidden
    - expression: >-
        variables.pairs.all(pair, pair[0].status.?conditions.orValue([]).all(condition,
        (request.kind.kind == 'Pod' ? condition.type == 'DisruptionTarget' : condition.type.startsWith('nodeqos.dev/')) ||
        condition in pair[1].status.?conditions.orValue([])))
      message: an agent may change only conditions under nodeqos.dev/, and DisruptionTarget of a pod
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: nodeqos-own-fields
  {{- include "nodeqos.labels" (list .) }}
spec:
  policyName: nodeqos-own-fields
  validationActions: [Deny]
{{- end }}
