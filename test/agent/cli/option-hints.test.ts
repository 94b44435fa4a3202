// Each case provokes a hint about the command line and follows it. The command must then succeed without the hint.
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  documents,
  nodeManifest,
  podManifest,
  podSpec,
  workloadManifest,
} from '#test/fakes/cluster/manifests.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';
import { hintTable } from '#test/tools/hint-table.ts';

const OFFLINE = '--offline --memory-capacity 4Gi --pods @web.yaml';
const PREEMPT = 'preempt --snapshot @a.yaml';
const GROUP = `${PREEMPT} @member.yaml @group.yaml`;
const TAINTS = 'taints --pods @web.yaml --node';
const ADMIT = 'admit --node @a.yaml --pods @bound.yaml --pod';
const RECORD = 'record --root @node --out @new.jsonl --force';

/** `@` stands for the test's directory. */
const HINTS = hintTable(`
did you mean rank? => «rnak|rank» --root @node
did you mean --profile? => plan ${OFFLINE} «--profil|--profile» protect
give one of => plan ${OFFLINE} --profile «safe|protect|kubelet»
give a value or leave it out => plan ${OFFLINE} «--node-name=|--node-name=a|»
write --pods A.yaml B.yaml => plan ${OFFLINE} «--pods|» @job.yaml
give one of => completion «csh|bash»
such as 1.34 or v1.34.3 => plan ${OFFLINE} --kubelet-version «34|1.34|v1.34.3»
such as 4096, 16384 or 65536 => plan ${OFFLINE} --page-size «4000|4096|16384|65536»
such as 0.9 => plan ${OFFLINE} --throttling-factor «90|0.9»
did you mean 16Gi? => plan --offline --pods @web.yaml --memory-capacity «16|16Gi»
give --memory-capacity Q or --node FILE => plan --offline --pods @web.yaml --throttling-factor 0.9 «|--memory-capacity 4Gi|--node @a.yaml»
give --pods FILE => qos --offline «|--pods @web.yaml|--pods examples/pods»
name a file or a directory => qos --offline --pods file:«|@web.yaml|examples/pods»
name a file as file: => qos --offline --pods «dir|file»:@web.yaml
say which one with --node-name => plan --offline --memory-capacity 4Gi --pods @bound.yaml «|--node-name a»
give its manifest without a status => plan --offline --memory-capacity 4Gi --pods @«pending|web».yaml
add that PriorityClass to the input => plan ${OFFLINE} @urgent.yaml «|@class.yaml»
add the PodGroup objects => rank --groups count ${OFFLINE} @member.yaml «|@group.yaml»
write nodeqos.dev/evict: first => plan ${OFFLINE} @«misnamed|annotated».yaml --config @annotations.yaml
give --kubelet-config FILE => plan ${OFFLINE} «|--kubelet-config examples/kubelet.yaml»
give this file as --kubelet-config => plan ${OFFLINE} «--config|--kubelet-config» examples/kubelet.yaml
give only one of them => check --root @node examples/kubelet.yaml «--kubelet-config @soft.yaml|»
remove it and its grace period => check --root @node --profile protect @«soft|plain».yaml
raise it, or delete eviction.thresholds => check --root @node @plain.yaml --config @«low|high|protect».yaml
use the directory itself => check --root @node @plain.yaml --kubelet-config-dir @«link|empty»
give cgroup, summary:PATH => rank --root @node --stats «kubelet|cgroup|summary:@summary.json»
save one with kubectl get --raw => rank --root @node --stats summary:@«a.yaml|summary.json»
no pod is measured; give --stats summary:PATH => rank ${OFFLINE} «|--stats summary:@summary.json»
no disk or inode usage => rank --root @node --signal nodefs.available «|--stats summary:@summary.json»
no signal is observed; give --stats summary:PATH => status ${OFFLINE} «|--stats summary:@summary.json»
run plan with --stats summary:FILE => plan --offline --memory-capacity 4Gi --pods @node/pods.json --throttling-factor 0.9 «|--stats summary:@summary.json»
or on a node built by nodeqos fake-tree => plan --throttling-factor 0.9 «${OFFLINE}|--root @node»
cannot be combined with --compat kubelet => rank --root @node --groups count «--compat kubelet|»
use plan --offline => «apply|plan» ${OFFLINE}
give one of them => reset --root @node --dry-run «--after-stop --neutral|--after-stop|--neutral»
give one of them => reset --root @node --dry-run «--thaw-only --neutral|--thaw-only|--neutral»
give the root directory of a node, or a capture => rank --root @«nowhere|node|node.tar.gz»
an archive that nodeqos capture wrote => rank --root @«a.yaml|node.tar.gz»
did you mean shop/web? => explain --root @node shop/«wbe|web»
leave out -n, or give only the name => explain --root @node «shop/web -n lab|shop/web|web -n shop»
give either captures => fleet «|@node.tar.gz»
such as 30s => fleet @node.tar.gz --timeout «0s|30s»
such as 1s => top --root @node --config @quiet.yaml --count 1 --interval «2h|1s»
give a whole number from 1 => top --root @node --config @quiet.yaml --count «0|1»
build a node with nodeqos fake-tree => rank «${OFFLINE} --stats summary:@summary.json|--root @node»
--force replaces it => capture --root @node @node.tar.gz «|--force»
--force replaces it => record --root @node --duration 0s --out @trace.jsonl «|--force»
correct it, or use --neutral => reset --root @node --dry-run --config @«broken.yaml|protect.yaml|broken.yaml --neutral»
create it first => capture --root @node @«missing|out»/a.tar.gz
name a file such as => capture --root @node @out«|/node.tar.gz»
give 10ms or more => ${RECORD} --duration 0s --interval «1ms|10ms»
give a time that is not negative => ${RECORD} --duration=«-1s|0s»
create a trace with nodeqos record => replay @«blank|trace».jsonl
unpack a trace with gunzip => replay @trace.jsonl«.gz|»
leave out dir: => fake-tree --dir @other --pods «dir:|»examples/pods
give --dir an empty directory, or one that fake-tree built => fake-tree --pods @web.yaml --dir @«|fresh|node»
delete that entry => fake-tree --pods @job.yaml --dir @other «--usage examples/usage.yaml|»
or --snapshot FILE => preempt --pod @web.yaml «|--snapshot @a.yaml»
either --pod or --group => ${GROUP} «|--pod @web.yaml|--group shop/gang»
--kubelet requires --pod => ${GROUP} --kubelet a «--group shop/gang|--pod @web.yaml»
--placement requires --group => ${GROUP} --placement member=a «--pod @web.yaml|--group shop/gang»
is not NAMESPACE/NAME => ${PREEMPT} @web.yaml --pod «|shop»/web
give it once => ${PREEMPT} --pod @web.yaml «--pod @job.yaml|»
pass it with --snapshot, and choose one of them with --pod => ${PREEMPT} «--pod @chart.yaml|@chart.yaml --pod shop/import|@chart.yaml --pod shop/web» --kubelet a
kubectl get nodes -o yaml => preempt --pod @web.yaml --snapshot @class.yaml «|@a.yaml»
add its manifest to --snapshot => ${PREEMPT} «|@web.yaml» --pod shop/web
choose a pod that is => ${PREEMPT} @bound.yaml @pending.yaml --pod shop/«on-a|web»
waiting for admission => ${PREEMPT} @pending.yaml --kubelet a --pod shop/«db|web»
kubectl get priorityclasses -o yaml => ${PREEMPT} «|@class.yaml» --pod @urgent.yaml
add --scheduler-name own => ${PREEMPT} --pod @own.yaml «|--scheduler-name own»
use --group shop/gang => ${GROUP} «--pod shop/member|--group shop/gang»
use --group shop/top => ${PREEMPT} @member.yaml @nested.yaml «--pod shop/member|--group shop/top»
use --group shop/gang => ${PREEMPT} @member.yaml @nested.yaml --compat 1.36 «--pod shop/member|--group shop/gang»
use --compat 1.37 => ${PREEMPT} @member.yaml @nested.yaml --group shop/top --compat «1.36|1.37»
kubectl get podgroups -A -o yaml => ${PREEMPT} @member.yaml «|@group.yaml» --group shop/gang
write POD=NODE => ${GROUP} --group shop/gang --placement member«|=a»
give each pod one node => ${GROUP} --group shop/gang --placement member=a«,member=a|»
to a file of its own => ${ADMIT} @«chart|job|web».yaml
choose a pod that is waiting for admission => ${ADMIT} @«finished|pending».yaml
or --node FILE => taints --pods @web.yaml «|--node @a.yaml»
give a v1 Node => ${TAINTS} @«blank.jsonl|a.yaml»
save it with kubectl get node worker -o json => ${TAINTS} «worker|@a.yaml»
say which one with --node-name => ${TAINTS} @nodes.yaml «|--node-name a»
did you mean tainted? => ${TAINTS} @nodes.yaml --node-name «taintd|tainted»
remove it too if its value is to change => ${TAINTS} @nodes.yaml --node-name tainted team=red:NoSchedule «|team:NoSchedule-»
write key=value:NoSchedule or key:NoSchedule => ${TAINTS} @a.yaml «team|team=red:NoSchedule|team:NoSchedule»
is not an effect; use one of => ${TAINTS} @a.yaml team:«Never|NoSchedule|PreferNoSchedule|NoExecute»
use one of DefaultTolerationSeconds => ${TAINTS} @a.yaml --enable-admission-plugins «Other|DefaultTolerationSeconds»
`);

const WEB = podManifest('web', podSpec({ requests: { memory: '1Gi' } }));
const JOB = workloadManifest('Job', 'import');
const OWN = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration', profile: 'protect' };
const KUBELET = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
const evictingAt = (amount: string) => ({
  ...OWN,
  eviction: { alongsideKubelet: 'act', thresholds: { hard: { 'memory.available': amount } } },
});

const FILES: Readonly<Record<string, readonly object[]>> = {
  web: [WEB],
  job: [JOB],
  chart: [WEB, JOB],
  pending: [{ ...podManifest('web', podSpec(), { uid: 'u1' }), status: { phase: 'Pending' } }],
  finished: [{ ...WEB, status: { phase: 'Succeeded' } }],
  bound: ['a', 'b'].map((nodeName) => podManifest(`on-${nodeName}`, podSpec({}, { nodeName }))),
  urgent: [podManifest('urgent', podSpec({}, { priorityClassName: 'high' }))],
  own: [podManifest('own', podSpec({}, { schedulerName: 'own' }))],
  member: [podManifest('member', podSpec({}, { schedulingGroup: { podGroupName: 'gang' } }))],
  misnamed: [podManifest('db', podSpec(), { annotations: { 'nodeqos.dev/evict-first': 'true' } })],
  annotated: [podManifest('db', podSpec(), { annotations: { 'nodeqos.dev/evict': 'first' } })],
  group: [
    {
      kind: 'PodGroup',
      metadata: { name: 'gang', namespace: 'shop' },
      spec: { schedulingPolicy: { gang: { minCount: 1 } } },
    },
  ],
  nested: [
    {
      kind: 'CompositePodGroup',
      metadata: { name: 'top', namespace: 'shop' },
      spec: { schedulingPolicy: { basic: {} } },
    },
    {
      kind: 'PodGroup',
      metadata: { name: 'gang', namespace: 'shop' },
      spec: { schedulingPolicy: { basic: {} }, parentCompositePodGroupName: 'top' },
    },
  ],
  class: [{ kind: 'PriorityClass', metadata: { name: 'high' }, value: 9 }],
  a: [nodeManifest('a')],
  nodes: [
    nodeManifest('a'),
    nodeManifest('tainted', { taints: [{ key: 'team', value: 'blue', effect: 'NoSchedule' }] }),
  ],
  plain: [KUBELET],
  soft: [
    {
      ...KUBELET,
      evictionSoft: { 'memory.available': '1Gi' },
      evictionSoftGracePeriod: { 'memory.available': '1m' },
    },
  ],
  protect: [OWN],
  quiet: [{ ...OWN, listen: 'none' }],
  annotations: [{ ...OWN, overrides: { annotations: { allow: ['evict-first'] } } }],
  low: [evictingAt('50Mi')],
  high: [evictingAt('1Gi')],
};

const SUMMARY = {
  node: { nodeName: 'a', memory: { availableBytes: 2 ** 31, workingSetBytes: 2 ** 31 } },
  pods: [{ podRef: { namespace: 'shop', name: 'web', uid: 'u1' }, memory: { workingSetBytes: 2 ** 30 } }],
};

const place = new TempFolder();

async function ask(line: string) {
  const argv = line
    .trim()
    .split(/ +/)
    .map((word) => word.replace('@', `${place.folder}/`));
  const { status, stdout, stderr, warnings } = await run(...argv);
  return { status, text: [stderr, ...warnings, stdout].join(' ').replaceAll(/\s+/g, ' ') };
}

beforeAll(async () => {
  for (const [name, objects] of Object.entries(FILES)) place.write(`${name}.yaml`, documents(...objects));
  for (const name of ['empty', 'fresh', 'out']) mkdirSync(place.path(name));
  symlinkSync('empty', place.path('link'));
  place.write('summary.json', JSON.stringify(SUMMARY));
  place.write('broken.yaml', 'stateDir: [');
  place.write('blank.jsonl', '');
  await ask('fake-tree --pods @web.yaml --dir @node');
  await ask('capture --root @node @node.tar.gz');
  await ask('record --root @node --out @trace.jsonl --duration 0s');
  writeFileSync(place.path('trace.jsonl.gz'), gzipSync(readFileSync(place.path('trace.jsonl'))));
});
afterAll(() => {
  place.remove();
});

it.for(HINTS)('following the hint "$hint" makes it go away', async ({ hint, before, ways }) => {
  expect((await ask(before)).text).toContain(hint);
  for (const way of ways) {
    const { status, text } = await ask(way);
    expect(status, text).toBe(0);
    expect(text).not.toContain(hint);
  }
});

it.each(['rank', 'status', 'explain shop/web'])(
  '%s does not warn about missing UIDs when it reads only manifests',
  async (command) => {
    const { status, text } = await ask(`${command} ${OFFLINE}`);
    expect([status, text]).toEqual([0, expect.not.stringContaining('has no UID')]);
  },
);

it('without a running kubelet, check words its warning about the soft threshold as conditional', async () => {
  const { text } = await ask('check --all --root @node --profile protect @soft.yaml');
  expect(text).toMatch(/once a kubelet runs with this file, its soft threshold .* No kubelet is running/);
});
