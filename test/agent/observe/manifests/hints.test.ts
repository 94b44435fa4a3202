// Each way of following a hint must leave manifests without any error or warning.
import { describe, expect, it } from 'vitest';
import { tolerationWarnings } from '#agent/decide/taints/toleration-warnings.ts';
import { Failure } from '#agent/exit.ts';
import { readSnapshotTexts } from '#agent/tools/whatif/read/read-snapshot.ts';
import { hintTable } from '#test/tools/hint-table.ts';

const APP = 'containers: [{name: app, image: app}]';
const pod = (spec: string) => `kind: Pod ¶ metadata: {name: web} ¶ spec: {${spec}}`;
const CLASS = 'kind: PriorityClass ¶ metadata: {name: high} ¶ value: 9';
const BUDGET = 'kind: PodDisruptionBudget ¶ metadata: {name: web}';
const STATUS = 'status: {disruptionsAllowed: 1}';
const spread = (fields: string) =>
  `topologySpreadConstraints: [{topologyKey: zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, ${fields}}]`;

const CONTAINER = `
did you mean 512Mi? => resources: {requests: {memory: «512m|512Mi»}}
did you mean 2Gi? => resources: {requests: {memory: «2|2Gi»}}
write m, as in 500m => resources: {requests: {cpu: «500|500m»}}
did you mean memory? => resources: {requests: {«memroy|memory»: 1Gi}}
did you mean nvidia.com/gpu? => resources: {limits: {«gpu|nvidia.com/gpu»: 1}}
did you mean hugepages-2Mi or hugepages-1Gi? => resources: {limits: {cpu: 1, hugepages-«big|2Mi|1Gi»: 1Gi}}
lower it, or raise the limit => resources: {requests: {cpu: «2|1|2»}, limits: {cpu: «1|1|2»}}
state the limit alone => resources: {«requests|limits»: {example.com/card: 1}}
beside them; add one => resources: {limits: {hugepages-2Mi: 2Mi«|, cpu: 1|, memory: 1Gi»}}
did you mean requests.memory? => resources: {«memory: 1Gi|requests: {memory: 1Gi}»}
unknown field; remove it => «colour: red|»
only the last counts; remove one => «image: other|»
write a number from 1 to 65535 => ports: [{containerPort: 80, hostPort: «70000|1|65535»}]
this field is required; add it => ports: [{name: http«|, containerPort: 80»}]
did you mean TCP? => ports: [{containerPort: 80, protocol: «tcp|TCP»}]
`;

const POD_SPEC = `
add restartPolicy: Always => initContainers: [{name: a, image: a, startupProbe: {exec: {command: [a]}}«|, restartPolicy: Always»}]
change or remove one => volumes: [{name: a, emptyDir: {}}«, {name: a, emptyDir: {}}|, {name: b, emptyDir: {}}|»]
already; remove one => volumes: [{name: a, emptyDir: {}«, hostPath: {path: /a}|»}]
state either this or resourceClaimTemplateName => resourceClaims: [{name: a«|, resourceClaimName: a|, resourceClaimTemplateName: a»}]
add card to the pod's resourceClaims => initContainers: [{name: a, image: a, resources: {claims: [{name: card}]}}]«|, resourceClaims: [{name: card, resourceClaimName: a}]»
add runtimeClassName => overhead: {cpu: 1}«|, runtimeClassName: kata»
or write overhead: {} => runtimeClassName: kata«|, overhead: {}|, overhead: {cpu: 1}»
move it to a container => «|initContainers: [{name: a, image: a, »resources: {limits: {ephemeral-storage: 1Gi}}«|}]»
2; raise it => resources: {requests: {cpu: «1|2»}}, initContainers: [{name: a, image: a, resources: {requests: {cpu: 2}}}]
remove them, or write In => ${spread('labelSelector: {matchExpressions: [{key: a, operator: «Exists, values: [b]|Exists|In, values: [b]»}]}')}
label keys need this field; add it => ${spread('matchLabelKeys: [a]«|, labelSelector: {}»')}
no pod matches; add one => ${spread('«|labelSelector: {matchLabels: {a: b}}»')}
write Honor or Ignore => ${spread('labelSelector: {}, nodeAffinityPolicy: «Honour|Honor|Ignore»')}
write Exists, or add a key => tolerations: [{effect: NoSchedule«|, operator: Exists|, key: a»}]
Exists takes no value; remove it, or write Equal => tolerations: [{key: a, operator: «Exists, value: b|Exists|Equal, value: b»}]
write that effect => tolerations: [{key: a, tolerationSeconds: 5«|, effect: NoExecute»}]
write PreemptLowerPriority or Never => preemptionPolicy: «Always|PreemptLowerPriority|Never»
`;

const OBJECTS = `
make them agree => kind: Deployment ¶ metadata: {name: web} ¶ spec: {selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: «b|a»}}, spec: {${APP}}}}
write a number without quotes, or a percentage up to 100% => ${BUDGET} ¶ ${STATUS} ¶ spec: {minAvailable: «"1"|1|100%»}
state either this or minAvailable => ${BUDGET} ¶ ${STATUS} ¶ spec: {«minAvailable: 1, |»maxUnavailable: 1}
add status.disruptionsAllowed => ${BUDGET} ¶ spec: {minAvailable: 1} ¶ «|${STATUS}»
write more than 0 => kind: PersistentVolumeClaim ¶ metadata: {name: a} ¶ spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: «0|1Gi»}}}
write PreemptLowerPriority or Never => ${CLASS} ¶ preemptionPolicy: «Always|PreemptLowerPriority|Never»
add the PriorityClass objects => ${pod(`${APP}, priorityClassName: high`)}«| ¶ --- ¶ ${CLASS}»
state only a priorityClassName, and add that class => ${pod(`${APP}, «priority: 9|priorityClassName: high»`)} ¶ --- ¶ ${CLASS}
unique by key and effect, so remove one => kind: Node ¶ metadata: {name: a} ¶ spec: {taints: [{key: a, effect: NoSchedule}«, {key: a, effect: NoSchedule}|»]}
put a line with --- between them => ${pod(APP)} ¶ «|--- ¶ »${CLASS}
put a line with --- between them => items: [] ¶ kind: List ¶ «|--- ¶ »items: [] ¶ kind: List
replace each one with a plain space => kind: Node ¶ metadata: ¶ «\u00a0| »name: a
save the output again with -o json => «NAME   STATUS ¶ a      Ready|{"kind": "Node", "metadata": {"name": "a"}}»
`;

function said(text: string): string {
  try {
    const { snapshot, warnings } = readSnapshotTexts([{ file: 'f', text: text.replaceAll(' ¶ ', '\n') }]);
    return [
      ...[...warnings, ...snapshot.pods.flatMap(tolerationWarnings)].map(({ message }) => message),
      ...snapshot.pods.flatMap(({ refusal }) => refusal ?? []),
    ].join('\n');
  } catch (error) {
    if (error instanceof Failure) return error.message;
    throw error;
  }
}

describe.each([
  ['a container', CONTAINER, (fields: string) => pod(`containers: [{name: app, image: app, ${fields}}]`)],
  ["a pod's spec", POD_SPEC, (fields: string) => pod(`${APP}, ${fields}`)],
  ['an object', OBJECTS, (text: string) => text],
])('following a hint about %s', (_subject, table, manifest) => {
  it.for(hintTable(table))('$hint', ({ hint, before, ways }) => {
    expect(said(manifest(before))).toContain(hint);
    for (const way of ways) expect(said(manifest(way)), way).toBe('');
  });
});
