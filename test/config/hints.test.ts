// Each way of following a hint must leave a configuration without any error or warning.
import { describe, expect, it } from 'vitest';
import type { Diagnostic } from '#config/diagnostic.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { hintTable } from '../tools/hint-table.ts';

const KUBELET = 'apiVersion: kubelet.config.k8s.io/v1beta1 ¶ kind: KubeletConfiguration ¶ ';
const NODEQOS = 'apiVersion: nodeqos.dev/v1alpha1 ¶ kind: NodeQosConfiguration ¶ ';
const MERGE = 'mergeDefaultEvictionSettings: true';
const SOFT = 'evictionSoft: {memory.available: 1Gi}';
const GRACE = 'evictionSoftGracePeriod: {memory.available: 1m}';
const STATIC_CPU = 'cpuManagerPolicy: static ¶ reservedSystemCPUs: "0"';
const ALLOWLIST = 'imagePullCredentialsVerificationPolicy: NeverVerifyAllowlistedImages';

const KUBELET_FIELDS = `
negative; write one such as 30s => ${SOFT} ¶ evictionSoftGracePeriod: {memory.available: «-1s|30s»}
make it a hard threshold or give it a grace period => «${SOFT} ¶ evictionSoftGracePeriod: {memory.available: 0s}|${SOFT} ¶ ${GRACE}|${MERGE} ¶ evictionHard: {memory.available: 1Gi}»
ignores this one; remove it => ${MERGE} ¶ evictionHard: {«containerfs.available: 5%|»}
no soft threshold for memory.available; add one or remove this => «${GRACE}|${GRACE} ¶ ${SOFT}|»
no threshold for pid.available; add one or remove this => ${MERGE} ¶ evictionMinimumReclaim: {«pid.available: 1%|pid.available: 1%|»} ¶ «|evictionHard: {pid.available: 5%}|»
write "0" or remove it => evictionMinimumReclaim: {«memory.available: 0%|memory.available: "0"|»}
to disable it, write "0" => evictionMinimumReclaim: {memory.available: «-1Mi|"0"»}
raise the soft threshold or lower the hard one => ${MERGE} ¶ ${GRACE} ¶ evictionSoft: {memory.available: «1Gi|3Gi|1Gi»} ¶ evictionHard: {memory.available: «2Gi|2Gi|500Mi»}
such as 10% or 2.5% => ${MERGE} ¶ evictionHard: {memory.available: «ten%|10%|2.5%»}
is not; to turn it off write "0%" => ${MERGE} ¶ evictionHard: {memory.available: «"0"|"0%"»}
never met; to turn it off write "0%" => ${MERGE} ¶ evictionHard: {memory.available: «0.0%|"0%"»}
always met; to turn it off write "100%" => ${MERGE} ¶ evictionHard: {memory.available: «100.0%|"100%"»}
write 5G or 5Gi => kubeReserved: {memory: «5GB|5G|5Gi»}
such as 512Mi, 1.5Gi, 200m or 1e9 => kubeReserved: {memory: «much|512Mi|1.5Gi|"1e9"»}
500Mi => kubeReserved: {memory: «500m|500Mi»}
reserve 0 or more => kubeReserved: {memory: «-1Gi|"0"»}
the supported resources are cpu, memory => kubeReserved: {«ram|memory»: 1Gi}
remove it or upgrade the kubelet => featureGates: {«AtomicFIFO: true||AtomicFIFO: true»} # «1.35|1.35|1.36»
1.36 is the last release that has it => featureGates: {«AnyVolumeDataSource: true||AnyVolumeDataSource: true»} # «1.37|1.37|1.36»
write MemoryQoS => featureGates: {«MemoryQOS|MemoryQoS»: true}
locked to true in kubelet 1.34; remove it => featureGates: {«AnyVolumeDataSource: false|»} # 1.34
set both to true or both to false => featureGates: {ClusterTrustBundleProjection: «true|true|false», ClusterTrustBundle: «false|true|false»} # 1.35
turn it on or remove the setting => «cpuCFSQuotaPeriod: 50ms|cpuCFSQuotaPeriod: 50ms ¶ featureGates: {CustomCPUCFSQuotaPeriod: true}|» # 1.34
write NoSwap or LimitedSwap, or upgrade the kubelet and turn on the feature gate WorkloadControlledSwap => memorySwap: {swapBehavior: «WorkloadControlledSwap|NoSwap|LimitedSwap|WorkloadControlledSwap»} ¶ «|||featureGates: {WorkloadControlledSwap: true} # 1.38»
ignores it; remove it or upgrade the kubelet => «memoryReservationPolicy: None||memoryReservationPolicy: None» # «1.34|1.34|1.37»
move them to the top level => «spec: {maxPods: 50}|maxPods: 50»
write one such as 0-1,4 => reservedSystemCPUs: «first|0-1,4»
memory: 50% => qosReserved: {memory: «1Gi|50%»}
write "true" or "false" => ${STATIC_CPU} ¶ cpuManagerPolicyOptions: {full-pcpus-only: «always|"true"|"false"»}
the options are => ${STATIC_CPU} ¶ cpuManagerPolicyOptions: {«full|full-pcpus-only»: "true"}
use a number of 8 or more => topologyManagerPolicy: restricted ¶ topologyManagerPolicyOptions: {max-allowable-numa-nodes: «"4"|"8"»}
set that or remove the options => «|${STATIC_CPU}|» ¶ cpuManagerPolicyOptions: {«full-pcpus-only: "true"|full-pcpus-only: "true"|»}
uncorecache; remove one of them => ${STATIC_CPU} ¶ cpuManagerPolicyOptions: {distribute-cpus-across-numa: "true"«, prefer-align-cpus-by-uncorecache: "true"|»}
single-numa-node; remove one of them => ${STATIC_CPU} ¶ topologyManagerPolicy: single-numa-node ¶ «cpuManagerPolicyOptions: {align-by-socket: "true"}|»
write memory => reservedMemory: [{numaNode: 0, limits: {«ram|memory»: 1Gi}}]
huge pages; remove it => memoryManagerPolicy: Static ¶ reservedMemory: [{numaNode: 0, limits: {memory: 100Mi«, hugepages-2Mi: 2Mi|»}}]
must not be zero; remove it => reservedMemory: [{numaNode: 0, limits: {«memory: 0|»}}]
reserved twice; remove one => reservedMemory: [{limits: {memory: 1Gi}}«, {limits: {memory: 1Gi}}|»]
reserve 1124Mi => memoryManagerPolicy: Static ¶ kubeReserved: {memory: 1Gi} ¶ reservedMemory: [{limits: {memory: «1Gi|1124Mi»}}]
needs cgroupRoot; set that too => systemCgroups: /system.slice ¶ «|cgroupRoot: /»
use that slice here => cgroupDriver: systemd ¶ kubeReservedCgroup: «/system.slice/kubelet.service|/kube.slice»
write /lab/pods => cgroupDriver: systemd ¶ cgroupRoot: «/lab.slice/lab-pods.slice|/lab/pods»
write 0 or more => evictionMaxPodGracePeriod: «-1|0»
write pods, => enforceNodeAllocatable: [«pod|pods|none»]
pods appears twice; remove one => enforceNodeAllocatable: [pods«, pods|»]
remove it or the others => enforceNodeAllocatable: [«none, pods|pods|none»]
set that, or write ["none"] here => cgroupsPerQOS: «false|true|false ¶ enforceNodeAllocatable: ["none"]»
mutually exclusive; remove one => kubeReservedCgroup: /k ¶ enforceNodeAllocatable: [«kube-reserved, |»kube-reserved-compressible]
set that field or remove kube-reserved => enforceNodeAllocatable: [pods«, kube-reserved|, kube-reserved|»] ¶ «|kubeReservedCgroup: /k|»
kubeReservedCgroup; remove one of them => «reservedSystemCPUs: "0"||reservedSystemCPUs: "0"» ¶ «kubeReservedCgroup: /k|kubeReservedCgroup: /k|»
use a number from 0 to 65535 => healthzPort: «70000|0|65535»
which is 85; adjust one of them => imageGCLowThresholdPercent: «90|84|90 ¶ imageGCHighThresholdPercent: 95»
raise it, or write 0s for no limit => imageMaximumGCAge: «1m|1h|0s»
set that to false => maxParallelImagePulls: 2 ¶ serializeImagePulls: «true|false»
shutdownGracePeriod; adjust one of them => shutdownGracePeriodCriticalPods: 10s ¶ shutdownGracePeriod: «5s|10s»
must be 0s, or 1s or more => shutdownGracePeriod: «5ms|0s|1s»
must be from 1ms to 1s => featureGates: {CustomCPUCFSQuotaPeriod: true} ¶ cpuCFSQuotaPeriod: «2s|1ms|1s» # 1.34
at most 1; write one such as 0.9, or remove it => «memoryThrottlingFactor: 0|memoryThrottlingFactor: 0.9|»
must be from 1s to 300s => crashLoopBackOff: {maxContainerRestartPeriod: «1h|1s|300s»}
use a positive multiple of 65536 => userNamespaces: {idsPerPod: «1000|131072»}
shutdownGracePeriod; remove one of them => shutdownGracePeriodByPodPriority: [{priority: 0}] ¶ «shutdownGracePeriod: 30s|»
use 2 or more => containerLogMaxFiles: «1|2»
use 1 or more => containerLogMaxWorkers: «0|1»
write 3s or more => containerLogMonitorInterval: «1s|3s»
write one such as 10Mi => containerLogMaxSize: «1.5Mi|10Mi»
write one such as /var/log/pods => podLogsDir: «/var/../pods|/var/log/pods»
write an absolute path => podLogsDir: «pods|/pods»
write an age such as 2m => imageMinimumGCAge: «-1m|2m»
set that or remove the list => «|${ALLOWLIST}|» ¶ preloadedImagesVerificationAllowlist: [«example.com/a|example.com/a|»]
write REGISTRY/NAME => ${ALLOWLIST} ¶ preloadedImagesVerificationAllowlist: [«app:1|example.com/app|example.com/*»]
such as net.core.somaxconn; remove it => allowedUnsafeSysctls: [«vm.swappiness||net.core.somaxconn»]
with slashes; remove one => featureGates: {DefaultPodSysctls: true} ¶ defaultPodSysctls: {net.core.somaxconn: "1"«, net/core/somaxconn: "1"|»}
set by the cluster; remove it => registerWithTaints: [{key: a, effect: NoSchedule«, timeAdded: "2026-01-01T00:00:00Z"|»}]
(case sensitive) => registerWithTaints: [{key: a, effect: «noschedule|NoSchedule|PreferNoSchedule|NoExecute»}]
write cgroupfs or systemd => cgroupDriver: «Systemd|cgroupfs|systemd»
no longer supported; remove it => «runOnce: true|»
write a period such as 1m => syncFrequency: «-1s|1m»
or -1 for all images => nodeStatusMaxImages: «-2|0|-1»
set that to true => enableSystemLogQuery: true ¶ enableSystemLogHandler: «false|true»
write "1.36" or remove it => «showHiddenMetricsForVersion: "1.30"|showHiddenMetricsForVersion: "1.36"|»
such as TLS_AES_128_GCM_SHA256 => tlsCipherSuites: [«AES128|TLS_AES_128_GCM_SHA256»]
at most once => tlsCurvePreferences: [«23, 23|23, 24, 25, 29, 4587, 4588, 4589»]
from 0 to 2147483647 => logging: {verbosity: «2147483648|2147483647»}
write a period such as 5s => logging: {flushFrequency: «-1s|5s»}
write format: text => logging: {format: «json|text», vmodule: [{filePattern: a}]}
write one pattern per entry => logging: {vmodule: [«{filePattern: "a,b"}|{filePattern: a}, {filePattern: b}»]}
from 0 to 1000000 => tracing: {samplingRatePerMillion: «-1|1000000»}
write HOST:PORT => tracing: {endpoint: "«http://collector|collector:4317|unix:///run/collector»"}
remove it or move it to where it belongs => «swapBehavior: NoSwap||memorySwap: {swapBehavior: NoSwap}»
case sensitive: write maxPods => «MaxPods|maxPods»: 50
not named like flags: write maxPods => «max-pods|maxPods»: 50
remove the fraction => maxPods: 50«.5|»
out of range; use a number from => maxPods: «9999999999|110»
write one such as 30s, or remove the key => «syncFrequency:|syncFrequency: 30s|»
write [10.0.0.1, 10.0.0.2] => clusterDNS: «10.0.0.1,10.0.0.2|[10.0.0.1, 10.0.0.2]»
write {cpu: "1", memory: 1Gi} => kubeReserved: «cpu=1,memory=1Gi|{cpu: "1", memory: 1Gi}»
write {MemoryQoS: true} => featureGates: «MemoryQoS=true|{MemoryQoS: true}»
write {full-pcpus-only: "true"} => ${STATIC_CPU} ¶ cpuManagerPolicyOptions: «full-pcpus-only=true|{full-pcpus-only: "true"}»
such as "30s" => syncFrequency: «30|"30s"»
such as 30s or 1m30s => syncFrequency: «""|30s|1m30s»
put it in quotes: "1" => kubeReserved: {cpu: «1|"1"»}
write null or remove the key => «memoryThrottlingFactor: nil|memoryThrottlingFactor: null|»
remove the quotes => maxPods: «"50"|50»
write a boolean or remove the key => «failSwapOn: never|failSwapOn: false|»
the last one wins; remove one => maxPods: 50 ¶ «maxPods: 60|»
remove the others => maxPods: 50 ¶ «--- ¶ maxPods: 60|»
define the anchor first, or quote => providerID: «|&a b|» ¶ clusterDomain: «*a|*a|"*a"»
replace it with its value => clusterDNS: &a [«*a|10.0.0.1»]
use a plain string => providerID: «!!binary YQ==|a»
quote a value that has ": " in it => providerID: «a: b|"a: b"»
`;

const KUBELET_FILES = `
write apiVersion: kubelet.config.k8s.io/v1beta1 and kind: KubeletConfiguration => «|${KUBELET}»
write a KubeletConfiguration => «[]|${KUBELET}»
write kubelet.config.k8s.io/v1beta1 => kind: KubeletConfiguration ¶ apiVersion: «v1|kubelet.config.k8s.io/v1beta1»
move them to a separate KubeletConfiguration => «kubelet: {maxPods: 50}|${KUBELET}maxPods: 50»
/proxy/configz => «kubelet-arg: [max-pods=50]|{"kubeletconfig": {"maxPods": 50}}»
with > instead of >> => {"kubeletconfig": {}}« ¶ {"kubeletconfig": {}}|»
a shell prompt; remove it => «$ cat config.yaml ¶ |»${KUBELET}
code fence; remove it => «~~~ ¶ |»${KUBELET}
not part of the document; remove it => «Here it is ¶ |»${KUBELET}
without 2>&1 => «Warning: old client ¶ |»{"kubeletconfig": {}}
without colours => «\u001b[32m|»${KUBELET}maxPods: 50
`;

const KUBELET_DROP_INS = `
write maxPods => «MaxPods|maxPods»: 50
not allowed in a drop-in; remove one => maxPods: 50 ¶ «maxPods: 60|»
set the thresholds explicitly => evictionHard: «null|{memory.available: 1Gi}»
`;

const NODEQOS_FIELDS = `
write a size such as 500Mi => reclaim: {burstable: enforce, maxBytes: «500|500Mi»}
list the namespaces, or remove the key => overrides: {rules: [{«namespaces: [], |namespaces: [ci], |»set: {evict: first}}]}
in lower case, without patterns => eviction: {protected: {namespaces: [«kube-*|kube-system»]}}
is empty; write a namespace or remove it => overrides: {annotations: {namespaces: [«""|ci|»]}}
a leak comes back; write api => profile: protect ¶ eviction: {alongsideKubelet: act, evictor: «cri|api»}
selects the cri evictor => profile: protect ¶ eviction: {alongsideKubelet: act} ¶ pods: {source: «cri:/a.sock|api»}
set both or neither => kubelet: {«clientKeyFile: /k|clientKeyFile: /k, clientCertificateFile: /c|»}
lengthen the window or lower loop.interval => forecast: {announce: true, window: «5m|6m|5m»} ¶ loop: {interval: «1m|1m|50s»}
than loop.interval; adjust one of them => loop: {minInterval: «2s|1s|2s, interval: 5s»}
reclaimed; set that or write 0s => eviction: {lookahead: «5s|0s|5s, availability: honest»}
a leak; set that or write 0s => eviction: {availability: honest, lookahead: «5s|0s|5s»} ¶ stats: {source: «summary:/s|summary:/s|cgroup»}
three times loop.minInterval => eviction: {availability: honest, lookahead: «200ms|300ms»}
enable eviction or set this to false => eviction: {enabled: «false|true|false»} ¶ taints: {node: /n, evict: «true|true|false»}
NoExecute appears twice; remove one => taints: {extra: [a:NoExecute«, a:NoExecute|»]}
use the NoExecute effect or remove the taint => taints: {extra: [«a:NoSchedule|a:NoExecute|»]}
write key=value:NoExecute or key:NoExecute => taints: {extra: [«a|a=b:NoExecute|a:NoExecute»]}
leave out the dash => taints: {extra: [a:NoExecute«-|»]}
write ADDR:PORT, unix:PATH or none => listen: «here|127.0.0.1:9000|unix:/run/a.sock|none»
write 127.0.0.1:PORT or unix:PATH => page: {listen: «0.0.0.0:9000|127.0.0.1:9000|unix:/run/a.sock»}
followed by an absolute path => listen: unix:«|/run/»a.sock
is not a listen address => listen: 127.0.0.1:«65536|65535»
followed by an absolute path => page: {listen: unix:«|/run/»a.sock}
OOM-killed; delete this line => profile: protect ¶ memoryQos: ¶ «  protection: kubelet|»
from raising memory.high, so a throttled container can hang; delete this line => profile: protect ¶ stuckContainers: ¶ «  mode: disabled|»
sets, so a throttled container can hang; delete this line => profile: protect ¶ memoryQos: {throttlingFactor: 0.9} ¶ stuckContainers: ¶ «  mode: disabled|»
can stall; delete this line => profile: protect ¶ stuckContainers: ¶ «  after: 10s|»
wherever a kubelet runs; delete this line, or set eviction.evictor: dry => profile: protect ¶ eviction: «{alongsideKubelet: observe}||{alongsideKubelet: observe, evictor: dry}»
appears twice; remove one => loop: {«interval: 1s, ||<<: {interval: 1s}, »interval: 2s}
did you mean profile? => «profil|profile»: protect
correct its name or remove it => «colour: red|»
correct it or remove the key => eviction: {«enabled: perhaps|enabled: true|»}
write dry-run or enforce => mode: «active|dry-run|enforce»
write a number above 0 => memoryQos: {throttlingFactor: «0|0.1»}
write a number of at most 1 => memoryQos: {throttlingFactor: «90|1»}
set a value or remove the key => «stateDir: ""|stateDir: /state|»
such as 5s => loop: {interval: «5|5s»}
write a duration above 0s => loop: {interval: «0s|1s»}
write a duration of at most 1h => loop: {interval: «2h|1h»}
such as 64Mi => audit: {maxBytes: «0|64Mi»}
such as 512Mi, or max => overrides: {rules: [{set: {memory-high: «512m|512Mi|max»}}]}
write a percentage, such as 10% => memoryQos: {headroom: «0.1|10%»}
write 0% or more and less than 100% => memoryQos: {headroom: «100%|0%|99%»}
unsupported format; write => stats: {source: «summary|cgroup|summary:/s»}
`;

const file = (text: string) => ({ file: 'f.conf', text: `${text.replaceAll(' ¶ ', '\n')}\n` });

/** A comment such as `# 1.34` selects the kubelet's release. */
function readKubelet(text: string, ...dropIns: string[]) {
  const minor = Number(/# 1\.(\d+)/.exec(text)?.[1] ?? 37);
  return readKubeletConfiguration(file(text), dropIns.map(file), { version: { minor, source: 'option' } });
}

function said({ errors, warnings }: Record<'errors' | 'warnings', readonly Diagnostic[]>): string {
  return [...errors, ...warnings].map(({ message }) => message).join('\n');
}

describe.each([
  ["a kubelet's field", KUBELET_FIELDS, (text: string) => said(readKubelet(KUBELET + text))],
  ["a kubelet's file", KUBELET_FILES, (text: string) => said(readKubelet(text))],
  ["a kubelet's drop-in", KUBELET_DROP_INS, (text: string) => said(readKubelet(KUBELET, KUBELET + text))],
  [
    'nodeqos.yaml',
    NODEQOS_FIELDS,
    (text: string) => said(readNodeQosConfiguration(file(NODEQOS + text), [])),
  ],
])('following a hint about %s', (_subject, table, read) => {
  it.for(hintTable(table))('removes the problem: $hint', ({ hint, before, ways }) => {
    expect(read(before)).toContain(hint);
    for (const way of ways) expect(read(way), way).toBe('');
  });
});
